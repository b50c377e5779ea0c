"""The logs that a release imported with a mapping, or retracted, still count in the same way."""

import json
from pathlib import Path

import tour
from machine import clock_at, fixtures_named, save

MAPPING_FILE = f"{tour.LEDGER}/mappings/gateway.toml"
MAPPING = f"""\
version = 1
time = "at"
model = "engine"
request = "call"
person = "caller"
drop = ["note"]

[names]
ward = "{tour.MODEL}"
shadow = "unapproved"
"""


def call(request: str, engine: str | None) -> dict:
    """A row that only the mapping makes readable."""
    return {"at": "2025-02-01T01:30:00Z", "call": request, "engine": engine, "caller": "kept", "note": "private"}


def imports(program: Path, work: Path, saved: Path) -> None:
    """One log had an allowed, a denied and an unjudged call. Another had a denied call, and was retracted."""
    host = tour.found_alone(program, work / "importer")
    host.env = clock_at("2025-02-01T02:00:00Z")
    (host.home / MAPPING_FILE).parent.mkdir()
    (host.home / MAPPING_FILE).write_text(MAPPING)
    logs = {
        "right.jsonl": [call("allowed", "ward"), call("denied", "shadow"), call("nameless", None)],
        "wrong.jsonl": [call("mistaken", "shadow")],
    }
    for name, calls in logs.items():
        (host.home / name).write_text("".join(json.dumps(row) + "\n" for row in calls))
        host.run(f"record prediction {name} --mapping {MAPPING_FILE} --lenient")
    host.run("records retract 4-4 --reason Mistake")
    save(saved, importer=host)


restored = fixtures_named("imports")


def find(host, request):
    (record,) = host.lines(f"records find --request {request}")
    return record


def test_a_server_reads_calls_with_a_stored_mapping(restored):
    host = restored("importer")
    with host.serve() as server:
        server.ask("/v1/records/prediction?mapping=gateway", call("later", "ward"))
    record = find(host, "later")
    assert (record["subject"], record["judgement"]["reason"]) == (tour.MODEL, "granted")
    assert "private" not in json.dumps(record)


def test_a_record_names_a_copy_of_its_mapping_that_still_reads_logs(restored):
    host = restored("importer")
    mapping = find(host, "allowed")["mapping"]
    copy = f"{tour.LEDGER}/records/mappings/{mapping}.toml"
    host.run(f"record prediction --mapping {copy}", stdin=json.dumps(call("later", "ward")) + "\n")
    assert find(host, "later")["mapping"] == mapping


def test_unjudged_and_retracted_calls_are_no_violations(restored):
    host = restored("importer")
    host.run("records verify")
    assert find(host, "nameless")["judgement"]["reason"] == "unjudged"
    assert find(host, "mistaken")["retracted"] == "Mistake"

    status = host.run("status")
    assert [(model["name"], model["uses"]) for model in status["unauthorized"]] == [("shadow", 1)]
    assert [model["calls"] for model in status["unjudged"]] == [1]


def test_only_the_retracted_log_is_imported_again(restored):
    host = restored("importer")
    for log, recorded in [("right.jsonl", 0), ("wrong.jsonl", 1)]:
        assert host.run(f"record prediction {log} --mapping {MAPPING_FILE} --lenient")["recorded"] == recorded
