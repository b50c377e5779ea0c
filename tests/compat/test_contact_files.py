"""The files that `contact_files.py` had a release write still have their effect."""

import tour
from machine import clock_at, fixtures_named

restored = fixtures_named("contacts")

FRESH_CHECK = f"{tour.CHECK} --max-staleness 1h"


def test_a_host_is_stale_from_its_last_contact_before_the_upgrade(restored):
    host = restored("isolated")
    host.run(f"{tour.CHECK} --max-staleness 3h")
    assert host.run(FRESH_CHECK, 1)["error"]["code"] == "host.silent"


def test_a_host_does_not_wait_for_a_withdrawn_address(restored):
    host = restored("alone")
    host.run("status")
    host.env = clock_at("2025-02-01T05:00:00Z")
    host.run(FRESH_CHECK)
