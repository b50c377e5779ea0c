"""What a release marked as unfinished, or as stopped for a while, is still not allowed."""

from pathlib import Path

import pytest
import tour
from machine import WRITTEN, Machine, clock_at, fixtures_named, save
from support.ports import free_port
from test_history_files import row
from test_verdict_files import run_without_room


def interrupted_import(program: Path, work: Path, saved: Path) -> None:
    """An import ran out of room after the model's grant, and before its revocation."""
    host = tour.found_alone(program, work / "importer")
    (segment,) = (host.home / tour.LEDGER / "ledger").glob("*.jsonl")
    room = segment.stat().st_size
    tour.decide(host, f"revoke-model {tour.MODEL}")

    run_without_room(host, f"import {tour.LEDGER} --ledger copy", room)
    assert any((host.home / "copy").glob("local.v1.unfinished.*"))
    save(saved, importer=host)


def recorded_stop(program: Path, work: Path, saved: Path) -> None:
    """A revocation was pending at a replica from 01:10, and reached the ledger at 01:20."""
    clock = clock_at(WRITTEN)
    host = Machine(program, work / "host", clock)
    replica = Machine(program, work / "replica", clock)
    port = free_port()
    tour.found(host, replica, f"--url http://127.0.0.1:{port}")
    tour.decide(host, f"authorize-model {tour.MODEL}")
    stop = host.run(f"propose revoke-model {tour.MODEL} --title Harm --as ada")["proposal_id"]
    with host.serve(port=port) as server:
        replica.run(f"join {server.url}")

    clock.update(clock_at("2025-02-01T01:10:00Z"))
    for voter in ("ada", "bea"):
        host.run(f"vote {stop} approve --as {voter} --out ../{voter}-ballot.json")
        replica.attempt(f"submit ../{voter}-ballot.json")  # It fails to reach the host, and keeps the ballot.

    clock.update(clock_at("2025-02-01T01:20:00Z"))
    with host.serve(port=port):
        replica.run("status")
    assert any((replica.home / tour.LEDGER).glob("local.v1.was-pending.*"))
    save(saved, replica=replica)


restored = fixtures_named("markers")


def test_an_unfinished_copy_allows_nothing_until_its_import_is_repeated(restored):
    host = restored("importer")
    # The usual state directory has a pinned head, which would also show that entries are missing.
    check = f"{tour.CHECK} --ledger copy --state other"
    assert host.run(check, 1)["error"]["code"] == "ledger.unfinished"

    host.run(f"import {tour.LEDGER} --ledger copy")
    assert host.run(check, 3)["reason"] == "revoked"


@pytest.mark.parametrize(("time", "is_granted"), [("01:05", True), ("01:15", False)])
def test_a_late_record_is_judged_by_a_stop_that_was_pending(restored, time, is_granted):
    replica = restored("replica")
    replica.attempt(tour.RECORD, stdin=row("late", "kept", f"2025-02-01T{time}:00Z"))
    (record,) = replica.lines("records find --request late")
    assert (record["judgement"]["reason"] == "granted") == is_granted, record
