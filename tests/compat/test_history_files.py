"""What a release remembered of its own past still has its effect."""

import json
import shutil
from pathlib import Path

import pytest
import tour
from machine import WRITTEN, Machine, clock_at, fixtures_named

JANUARY = "2025-01-31T23:00:00Z"
PERSON_KEYS = f"{tour.LEDGER}/records/persons/keys"


def row(request: str, person: str, time: str) -> str:
    return f'{{"request":"{request}","patient":"{person}","time":"{time}","input":1,"score":0.75}}\n'


def tombstones(program: Path, work: Path, saved: Path) -> None:
    """A person was forgotten after the person keys were backed up. Later, the record of that was pruned."""
    host = Machine(program, work / "eraser", clock_at(JANUARY))
    host.run("key new ada --algorithm ML-DSA-44")
    host.run("init --name Clinic --founder ada")
    for person in ("kept", "forgotten"):
        host.run(f"{tour.RECORD} --erasable", stdin=row(f"first-{person[0]}", person, JANUARY))
    shutil.copy(host.home / PERSON_KEYS, host.home / "keys.backup")
    host.run("records forget forgotten")
    shutil.copytree(host.home, saved / "eraser")

    host.env = clock_at(WRITTEN)
    host.run(tour.RECORD, stdin=row("february", "kept", WRITTEN))
    host.run("records prune --before 2025-02-01")
    shutil.copytree(host.home, saved / "pruned")


def lifted_block(program: Path, work: Path, saved: Path) -> None:
    """The model was blocked from 01:10 to 01:20."""
    host = Machine(program, work / "unblocked", clock_at(WRITTEN))
    host.run("key new ada --algorithm ML-DSA-44")
    host.run("init --name Clinic --founder ada")
    tour.decide(host, f"authorize-model {tour.MODEL}")
    for time, command in [("01:10", "block"), ("01:20", "unblock")]:
        host.env = clock_at(f"2025-02-01T{time}:00Z")
        host.run(f"{command} {tour.MODEL}")
    shutil.copytree(host.home, saved / "unblocked")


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
