"""A release's verdicts on pending stops still hold."""

import resource
import shutil
import subprocess
from pathlib import Path

import pytest
import tour
from machine import WRITTEN, Machine, clock_at, fixtures_named, save
from support.ports import free_port
from support.waiting import TIMEOUT_SECONDS
from test_stop_files import AGENT

# A stop has one day of voting, so ballots that arrive at this time are late.
LATE = "2025-02-02T12:00:00Z"


def run_without_room(machine: Machine, line: str, room: int = 1024) -> None:
    """As on a full disk, the program can create files but can't fill them beyond `room` bytes."""
    subprocess.run(
        [machine.program, *line.split()],
        cwd=machine.home,
        env=machine.env | {"HOME": str(machine.home)},
        preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (room, room)),
        restore_signals=False,  # Python ignores SIGXFSZ, which would otherwise end the program.
        capture_output=True,
        timeout=TIMEOUT_SECONDS,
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
    run_without_room(full, "submit deciding.json")
    assert (full.home / tour.LEDGER / "local.v1.unstored-stop").exists()
    save(saved, complete=complete, revived=revived, late=late, full=full)


restored = fixtures_named("verdicts")

# A stop that was completed at `LATE` is honoured for three days.
WITHIN_THREE_DAYS = "2025-02-05T11:00:00Z"
AFTER_THREE_DAYS = "2025-02-05T13:00:00Z"


def is_stopped(replica, time):
    replica.env = clock_at(time)
    # This makes the replica judge its stops again. A check alone could answer from the marks of the last time.
    is_complete = any(stop["approvals_needed"] == 0 for stop in replica.run("status")["pending_stops"])
    assert (replica.attempt(tour.CHECK).returncode == 3) == is_complete
    return is_complete


@pytest.mark.parametrize(
    ("name", "time", "expected"),
    [("complete", AFTER_THREE_DAYS, True), ("revived", WITHIN_THREE_DAYS, True), ("revived", AFTER_THREE_DAYS, False)],
)
def test_a_verdict_is_final_unless_its_deciding_ballot_came_late(restored, name, time, expected):
    assert is_stopped(restored(name), time) == expected


def test_a_stop_that_was_first_heard_of_late_is_not_limited_to_three_days(restored):
    replica = restored("late")
    assert not is_stopped(replica, "2025-02-02T12:30:00Z")
    replica.attempt("submit deciding.json")
    assert is_stopped(replica, AFTER_THREE_DAYS)


def test_nothing_is_allowed_after_an_unstored_stop_until_a_write_succeeds(restored):
    replica = restored("full")
    check = f"check {AGENT} --kind agent --offline"
    assert replica.run(check, 1)["error"]["code"] == "replica.cannot-store"

    replica.attempt("submit deciding.json")
    replica.run(check)
    assert replica.run(tour.CHECK, 3)["reason"] == "revoked"
