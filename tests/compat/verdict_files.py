"""Makes a release write how it judged pending stops. `test_verdict_files.py` reads it."""

import resource
import shutil
import subprocess
from pathlib import Path

import tour
from machine import TIMEOUT, WRITTEN, Machine, clock_at, free_port
from stop_files import AGENT, save

# A stop has one day of voting, so ballots that arrive at this time are late.
LATE = "2025-02-02T12:00:00Z"


def submit_without_room(machine: Machine, file: str) -> None:
    """As on a full disk, the program can create files but can't fill them."""
    subprocess.run(
        [machine.program, "submit", file],
        cwd=machine.home,
        env=machine.env | {"HOME": str(machine.home)},
        preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (1024, 1024)),
        restore_signals=False,  # Python ignores SIGXFSZ, which would otherwise end the program.
        capture_output=True,
        timeout=TIMEOUT,
        check=False,
    )


def verdicts(program: Path, work: Path, saved: Path) -> None:
    """With the host down, a revocation reaches four copies of a replica as files, each time in another way."""
    clock = clock_at(WRITTEN)
    host = Machine(program, work / "host", clock)
    replica = Machine(program, work / "replica", clock)
    port = free_port()
    tour.found(host, replica, f"--url http://127.0.0.1:{port}")
    tour.decide(host, f"authorize-model {tour.MODEL}")
    tour.decide(host, f"authorize-agent {AGENT}")
    with host.serve(port=port) as server:
        replica.run(f"join {server.url}")

    host.run(f"propose revoke-model {tour.MODEL} --title Harm --as ada --out ../replica/proposal.json")
    host.run("submit ../replica/proposal.json")
    host.run(f"vote {tour.MODEL} approve --as ada --out ../replica/first.json")
    host.run(f"vote {tour.MODEL} approve --as bea --out ../replica/deciding.json")

    def receive(name: str, **arrivals: str) -> Machine:
        copy = Machine(program, shutil.copytree(replica.home, work / name))
        for file, time in arrivals.items():
            copy.env = clock_at(time)
            copy.attempt(f"submit {file}.json")  # It fails to reach the host, and keeps the statements.
        return copy

    in_time = "2025-02-01T02:00:00Z"
    complete = receive("complete", proposal=in_time, first=in_time, deciding=in_time)
    revived = receive("revived", proposal=in_time, first=in_time, deciding=LATE)
    late = receive("late", proposal=LATE, first=LATE)
    full = receive("full", proposal=in_time, first=in_time)
    submit_without_room(full, "deciding.json")
    assert (full.home / tour.LEDGER / "local.v1.unstored-stop").exists()
    save(saved, complete=complete, revived=revived, late=late, full=full)
