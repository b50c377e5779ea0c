"""The files that `timely_files.py` had a release write still have their effect."""

import tour
from machine import clock_at, fixtures_named

restored = fixtures_named("timely")


def test_a_revocation_that_was_complete_in_time_never_lapses(restored):
    replica = restored("replica")
    replica.env = clock_at("2025-02-20T00:00:00Z")
    # This makes the replica judge its stops again. A check alone could answer from the marks of the last time.
    replica.run("status")
    assert replica.run(tour.CHECK, 3)["reason"] == "revoked"
