"""The files that `completeness_files.py` had a release write still have their effect."""

import shutil

import pytest
import tour
from completeness_files import FOLLOW, RECORDS, REFUSED, append_to_log, call, completeness
from history_files import row
from machine import RESUMED, fixtures_named, wait_for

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
        wait_for(lambda: completeness(host)["skipped"] > 1, "the new skipped row")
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
