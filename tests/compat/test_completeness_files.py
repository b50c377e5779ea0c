"""What a release noted as missing from its records is still reported, also in an auditor's copy."""

import json
import shutil
from pathlib import Path

import pytest
import tour
from machine import RESUMED, WRITTEN, Machine, clock_at, fixtures_named, save
from support.waiting import wait_until
from test_history_files import row

RECORDS = f"{tour.LEDGER}/records"
FOLLOW = f"record prediction --follow calls.csv --subject {tour.MODEL}"
REFUSED = "did:example:refused"
LIMITED = "did:example:limited"
MAPPING = """\
version = 1
model = "engine"
request = "call"
optional = ["amount"]
context = { amount = "sum" }
"""


def completeness(host: Machine) -> dict:
    return host.run("status")["completeness"]


def append_to_log(host: Machine, text: str) -> None:
    with (host.home / "calls.csv").open("a") as log:
        log.write(text)


def gaps(program: Path, work: Path, saved: Path) -> None:
    """A followed table had one row that was too wide, and a model without a grant was refused."""
    host = tour.found_alone(program, work / "follower", "2025-01-31T23:00:00Z")
    # Only a long log gets `uses.json`. Pruning January's file keeps the fixture small.
    host.run(f"record prediction --subject {tour.MODEL}", stdin='{"score":1}\n' * 5001)
    host.env = clock_at(WRITTEN)
    host.run(f"run {REFUSED} --kind model --context ward=icu -- /bin/true", 3)
    host.run("records prune --before 2025-02-01")

    def has_counted() -> bool:
        positions = (host.home / RECORDS).glob("positions/*.json")
        return any('"committed":"1"' in position.read_text() for position in positions)

    append_to_log(host, "request,score\nfirst,1\nsecond,2\n")
    with host.background(FOLLOW):
        wait_until(lambda: host.attempt("records find --request second").stdout, "the first rows")
        append_to_log(host, "wide,3,extra\nthird,4\n")
        wait_until(has_counted, "the skipped row")

    assert completeness(host)["skipped"] == 1
    assert (host.home / RECORDS / "uses.json").exists()
    save(saved, follower=host)


def anchors(program: Path, work: Path, saved: Path) -> None:
    """Three months had a record each. The first was pruned, and the rest anchored and exported."""
    host = tour.found_alone(program, work / "anchored", "2024-12-15T01:00:00Z")
    # Each month starts a records file, and only whole files are pruned.
    for moment in ("2024-12-15T02:00:00Z", "2025-01-15T01:00:00Z", WRITTEN):
        host.env = clock_at(moment)
        host.run(tour.RECORD, stdin=row(moment[:10], "kept", moment))

    host.run("records anchor --as ada")
    host.run("records prune --before 2025-01-01T00:00:00Z")
    host.run(tour.RECORD, stdin=row("last", "kept", WRITTEN))
    host.run("records anchor --as ada")
    host.run("records verify")

    auditor = Machine(program, work / "auditor")
    host.run(f"export --records ../auditor/{tour.LEDGER}")
    save(saved, anchored=host, auditor=auditor)


def call(request: str) -> str:
    """A row without an amount."""
    return json.dumps({"call": request, "engine": LIMITED}) + "\n"


def optional_amount(program: Path, work: Path, saved: Path) -> None:
    """A grant limits an amount, and a mapping says that calls need not have one."""
    host = tour.found_alone(program, work / "importer")
    tour.decide(host, f"authorize-model {LIMITED} --scope max_amount=10")
    (host.home / "calls.toml").write_text(MAPPING)
    host.run("record prediction --mapping calls.toml", stdin=call("earlier"))
    (host.home / "calls.toml").unlink()
    save(saved, importer=host)


restored = fixtures_named("completeness")


@pytest.mark.parametrize("has_saved_counts", [True, False])
def test_skipped_rows_and_refused_requests_are_still_counted(restored, has_saved_counts):
    host = restored("follower")
    if not has_saved_counts:
        (host.home / RECORDS / "uses.json").unlink()

    status = host.run("status")
    assert status["completeness"]["skipped"] == 1
    assert [(refusal["subject"], refusal["context"]) for refusal in status["refused"]] == [(REFUSED, {"ward": "icu"})]


def test_a_skipped_row_is_not_counted_again(restored):
    host = restored("follower")
    append_to_log(host, "wider,5,extra\n")
    with host.background(FOLLOW):
        wait_until(lambda: completeness(host)["skipped"] > 1, "the new skipped row")
    assert completeness(host)["skipped"] == 2


def test_the_status_notices_that_the_last_anchored_record_was_replaced(restored):
    host = restored("anchored")
    assert completeness(host)["missing"] == 0

    file = max((host.home / RECORDS).glob("ledger/*.jsonl"))
    file.write_text("".join(file.read_text().splitlines(keepends=True)[:-1]))
    host.run(tour.RECORD, stdin=row("other", "kept", RESUMED))
    assert completeness(host)["missing"] > 0


def test_pruned_records_do_not_count_as_missing_when_later_ones_are_lost(restored):
    host = restored("anchored")
    min((host.home / RECORDS).glob("ledger/*.jsonl")).unlink()
    account = completeness(host)
    assert (account["pruned"], account["missing"]) == (1, 1)


def test_a_directorys_own_anchor_exposes_deleted_records_without_a_key(restored):
    host = restored("anchored")
    anchored = completeness(host)["anchored"]
    shutil.rmtree(host.home / RECORDS)
    shutil.rmtree(host.home / ".local")
    assert completeness(host)["missing"] == anchored


def test_an_auditors_copy_verifies_and_leaves_out_the_auditors_spool(restored):
    auditor = restored("auditor")
    account = auditor.run("records verify --member ada")["completeness"]
    assert (account["anchored"], account["not_anchored"], account["pruned"]) == (5, 0, 1)

    # The auditor's own spool says nothing about the member's records.
    spool = auditor.home / ".local/state/althing/spool/server/waiting"
    spool.mkdir(parents=True)
    (spool / "1").touch()
    assert auditor.run("records verify --member ada")["completeness"]["waiting"] == 0


def test_the_copy_of_a_mapping_still_lets_calls_lack_their_amount(restored):
    host = restored("importer")
    (earlier,) = host.lines("records find --request earlier")
    host.run(f"record prediction --mapping {RECORDS}/mappings/{earlier['mapping']}.toml", stdin=call("later"))

    (record,) = host.lines("records find --request later")
    assert record["judgement"]["reason"] == "granted"
