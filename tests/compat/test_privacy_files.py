"""The rows that a release encrypted or hashed by default can still be found and erased, and are not recorded twice."""

import hashlib
import json
from pathlib import Path

import tour
from machine import RESUMED, Machine, clock_at, fixtures_named, save
from releases import restore
from support.program import ALTHING
from test_anchor_files import found_without_grants

RECORD = f"record prediction --subject {tour.MODEL}"
PROMPT = "Help"
ROWS = [
    {"at": "2025-02-01T00:00:00.000001Z", "request": "personal", "user": "ana", "result": "urgent"},
    {"at": "2025-02-01T00:00:01Z", "request": "hashed", "prompt": PROMPT, "result": "routine"},
]
LOG = "".join(json.dumps(row) + "\n" for row in ROWS)


def private_rows(program: Path, work: Path, saved: Path) -> None:
    """A log was recorded without a mapping. One row names a person, and the other has a prompt."""
    host = found_without_grants(program, work / "recorder")
    assert host.run(RECORD, stdin=LOG)["recorded"] == 2
    save(saved, recorder=host)


restored = fixtures_named("privacy")


def test_a_persons_record_is_decrypted_until_the_person_is_forgotten(restored):
    host = restored("recorder")
    (record,) = host.lines("records find --person ana")
    assert json.loads(record["output"])["result"] == "urgent"

    report = host.run("records forget ana")
    assert (report["erased"], report["readable"]) == (1, 0)
    assert "urgent" not in json.dumps(host.lines("records export"))
    host.run("records verify")


def test_hashed_text_is_found_by_its_hash(restored):
    digest = hashlib.sha256(json.dumps(PROMPT).encode()).hexdigest()
    (record,) = restored("recorder").lines(f"records find --hash {digest}")
    assert json.loads(record["output"])["prompt"] == f"sha256:{digest}"


def test_encrypted_and_hashed_rows_are_not_recorded_again(restored):
    assert restored("recorder").run(RECORD, stdin=LOG)["recorded"] == 0


def test_an_erasure_fails_on_the_records_that_0_1_11_stored_as_text(tmp_path):
    host = Machine(ALTHING, restore("4a474ce", "host", tmp_path / "host"), clock_at(RESUMED))
    host.run(tour.RECORD, stdin='{"patient":"kept","input":2}\n')
    report = host.run("records forget kept", 3)
    assert (report["unlinked"], report["erased"], report["readable"]) == (3, 1, 2)
