"""The files that `text_log_files.py` had a release write still have their effect."""

import tour
from machine import fixtures_named
from text_log_files import line

restored = fixtures_named("text-logs")


def test_the_copy_of_a_mapping_still_reads_plain_text(restored):
    host = restored("importer")
    (earlier,) = host.lines("records find --request exact")
    copy = f"{tour.LEDGER}/records/mappings/{earlier['mapping']}.toml"
    host.run(f"record prediction --mapping {copy}", stdin=line("2025-02-01T02:30:00Z", "later"))

    (record,) = host.lines("records find --request later")
    assert (record["subject"], record["judgement"]["reason"]) == (tour.MODEL, "granted")


def test_a_call_with_a_coarse_time_stays_unjudged(restored):
    host = restored("importer")
    (record,) = host.lines("records find --request coarse")
    assert "coarse-time" in record["marks"]

    status = host.run("status")
    assert (status["unauthorized"], [model["calls"] for model in status["unjudged"]]) == ([], [1])


def test_a_refused_batch_is_still_counted(restored):
    assert restored("importer").run("status")["refused_batches"]["count"] == 1
