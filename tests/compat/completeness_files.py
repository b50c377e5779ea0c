"""Makes a release write what its records lack, and an auditor's copy. `test_completeness_files.py` reads them."""

import json
from pathlib import Path

import tour
from backup_files import found_alone
from history_files import row
from machine import WRITTEN, Machine, clock_at, wait_for
from stop_files import save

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
    host = found_alone(program, work / "follower", "2025-01-31T23:00:00Z")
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
        wait_for(lambda: host.attempt("records find --request second").stdout, "the first rows")
        append_to_log(host, "wide,3,extra\nthird,4\n")
        wait_for(has_counted, "the skipped row")

    assert completeness(host)["skipped"] == 1
    assert (host.home / RECORDS / "uses.json").exists()
    save(saved, follower=host)


def anchors(program: Path, work: Path, saved: Path) -> None:
    """Three months had a record each. The first was pruned, and the rest anchored and exported."""
    host = found_alone(program, work / "anchored", "2024-12-15T01:00:00Z")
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
    host = found_alone(program, work / "importer")
    tour.decide(host, f"authorize-model {LIMITED} --scope max_amount=10")
    (host.home / "calls.toml").write_text(MAPPING)
    host.run("record prediction --mapping calls.toml", stdin=call("earlier"))
    (host.home / "calls.toml").unlink()
    save(saved, importer=host)
