"""A release's import of a plain-text log, and its refusal of a batch of spans, still have their effect."""

from pathlib import Path

import tour
from machine import clock_at, fixtures_named, save

MAPPING_FILE = f"{tour.LEDGER}/mappings/text.toml"
MAPPING = r"""version = 1
pattern = '^(?<at>\S+) call (?<call>\S+) to (?<engine>\S+)$'
time = "at"
timezone = "UTC"
model = "engine"
request = "call"
"""


def line(time: str, request: str) -> str:
    return f"{time} call {request} to {tour.MODEL}\n"


def text_log(program: Path, work: Path, saved: Path) -> None:
    """One call has only a date, and the model was approved during that day."""
    host = tour.found_alone(program, work / "importer")
    host.env = clock_at("2025-02-01T02:00:00Z")
    (host.home / MAPPING_FILE).parent.mkdir()
    (host.home / MAPPING_FILE).write_text(MAPPING)
    log = line("2025-02-01T01:30:00Z", "exact") + line("2025-02-01", "coarse")
    host.run(f"record prediction --mapping {MAPPING_FILE} --lenient", stdin=log)

    with host.serve() as server:
        server.ask("/v1/traces", {"resourceSpans": "malformed"}, status=400)
    save(saved, importer=host)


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
