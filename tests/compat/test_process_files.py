"""What a release's running processes tell the others in their directory is still understood."""

import json
from pathlib import Path

import tour
from machine import RESUMED, Machine, clock_at, fixtures_named, holding, save
from support.waiting import wait_until
from test_lease_files import LATER, renew
from test_stop_files import pending

PEERS_LOCK = f"{tour.LEDGER}/peers.lock"


def waiting_wrapper(program: Path, work: Path, saved: Path) -> None:
    """A wrapper waits, because its model's files are not the approved ones."""
    host = tour.found_alone(program, work / "waiting")
    tour.approve_folder(host)
    (host.home / "model/weights.bin").write_text("other")
    with tour.waiting_for_the_approved_files(host):
        (wrapper,) = host.run("leases")["waiting_wrappers"]
    (host.home / "wrapper.json").write_text(json.dumps(wrapper))
    save(saved, waiting=host)


def poller(program: Path, work: Path, saved: Path) -> None:
    """Dan's server has polled with a member's key. It has not reached bea, who knows of a stop."""
    pending(program, work, work / "unused")
    clock = clock_at(LATER)
    host, bea, dan = (Machine(program, work / name, clock) for name in ("host", "bea", "dan"))
    lock = dan.home / PEERS_LOCK
    with host.serve(port=dan.port_in("host.json")), dan.serve():
        wait_until(lambda: lock.exists() and lock.stat().st_size, "the mark")
    save(saved, bea=bea, dan=dan)


restored = fixtures_named("processes")


def test_a_waiting_wrapper_is_listed_until_it_falls_silent(restored):
    host = restored("waiting")
    released = json.loads((host.home / "wrapper.json").read_text())
    (wrapper,) = host.run(f"leases --now {released.pop('renewed_at')}")["waiting_wrappers"]
    assert released.items() <= wrapper.items()

    assert not host.run("leases").get("waiting_wrappers")


def test_a_command_leaves_the_peers_to_a_poller_with_a_members_key_only_while_that_runs(restored):
    bea, dan = restored("bea"), restored("dan")
    # The clock stands still, so that the poller's last sign of life stays fresh on a slow machine.
    dan.env = dan.env | {"FAKETIME": "2025-02-01 03:00:01", "TZ": "UTC"}
    renew(dan.home / PEERS_LOCK, RESUMED)

    with bea.serve(port=(bea.home / "port").read_text()):
        with holding(dan.home / PEERS_LOCK):
            dan.run(tour.CHECK)
        dan.env = bea.env
        wait_until(lambda: dan.attempt(tour.CHECK).returncode == 3, "the stop from the peer")
