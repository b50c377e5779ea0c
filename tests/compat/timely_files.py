"""Makes a release keep a revocation that the ledger can't pass. `test_timely_files.py` reads it."""

from pathlib import Path

import tour
from machine import WRITTEN, Machine, clock_at, free_port
from stop_files import save
from verdict_files import LATE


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
