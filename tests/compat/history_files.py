"""Makes a release write what it remembers of its own past. `test_history_files.py` reads it."""

import shutil
from pathlib import Path

import tour
from machine import WRITTEN, Machine, clock_at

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
