"""The files that `verdict_files.py` had a release write still have their effect."""

import pytest
import tour
from machine import clock_at, fixtures_named
from stop_files import AGENT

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
