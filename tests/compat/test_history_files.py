"""The files that `history_files.py` had a release write still have their effect."""

import json
import shutil

import pytest
import tour
from history_files import PERSON_KEYS, row
from machine import fixtures_named

restored = fixtures_named("history")


def is_readable(host, request):
    (record,) = host.lines(f"records find --request {request}")
    return "0.75" in json.dumps(record.get("output"))


def test_a_forgotten_persons_earlier_rows_are_erased_on_arrival(restored):
    host = restored("pruned")
    for person in ("kept", "forgotten"):
        host.run(tour.RECORD, stdin=row(f"late-{person[0]}", person, "2025-01-31T22:30:00Z"))
    assert (is_readable(host, "late-k"), is_readable(host, "late-f")) == (True, False)


def test_an_erasure_outlasts_a_restore_of_the_person_keys(restored):
    host = restored("eraser")
    shutil.copyfile(host.home / "keys.backup", host.home / PERSON_KEYS)
    host.run("records verify")
    assert (is_readable(host, "first-k"), is_readable(host, "first-f")) == (True, False)


@pytest.mark.parametrize(("time", "is_granted"), [("01:05", True), ("01:15", False), ("01:25", True)])
def test_a_late_record_is_judged_by_a_block_that_was_lifted(restored, time, is_granted):
    host = restored("unblocked")
    host.attempt(tour.RECORD, stdin=row("late", "kept", f"2025-02-01T{time}:00Z"))
    (record,) = host.lines("records find --request late")
    assert (record["judgement"]["reason"] == "granted") == is_granted, record
