"""A revocation that a release kept, and that the ledger can't pass, still has its effect."""

from pathlib import Path

import tour
from machine import WRITTEN, Machine, clock_at, fixtures_named, save
from support.ports import free_port
from test_verdict_files import LATE


def timely(program: Path, work: Path, saved: Path) -> None:
    """A revocation was complete in time at the replica, but the host closed its vote without the ballots."""
    clock = clock_at(WRITTEN)
    host, replica = Machine(program, work / "host", clock), Machine(program, work / "replica", clock)
    port = free_port()
    tour.found(host, replica, f"--url http://127.0.0.1:{port}")
    tour.decide(host, f"authorize-model {tour.MODEL}")
    stop = host.run(f"propose revoke-model {tour.MODEL} --title Harm --as ada")["proposal_id"]
    with host.serve(port=port) as server:
        replica.run(f"join {server.url}")

    for voter in ("ada", "bea"):
        host.run(f"vote {stop} approve --as {voter} --out ../{voter}-ballot.json")
        replica.attempt(f"submit ../{voter}-ballot.json")  # It fails to reach the host, and keeps the ballot.

    clock.update(clock_at(LATE))
    host.run("host confirm-time")
    host.run("propose authorize-agent did:example:later --title Later --as ada")
    with host.serve(port=port):
        replica.run("status")
    assert replica.run(f"proposal show {stop}")["status"] not in ("open", "passed")
    save(saved, replica=replica)


restored = fixtures_named("timely")


def test_a_revocation_that_was_complete_in_time_never_lapses(restored):
    replica = restored("replica")
    replica.env = clock_at("2025-02-20T00:00:00Z")
    # This makes the replica judge its stops again. A check alone could answer from the marks of the last time.
    replica.run("status")
    assert replica.run(tour.CHECK, 3)["reason"] == "revoked"
