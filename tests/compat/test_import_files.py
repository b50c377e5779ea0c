"""The files that `import_files.py` had a release write still have their effect."""

import json

import tour
from import_files import MAPPING_FILE, call
from machine import fixtures_named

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
