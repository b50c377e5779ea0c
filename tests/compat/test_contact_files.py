"""A host still knows when it last heard from a server before the upgrade."""

from pathlib import Path

import tour
from machine import WRITTEN, Machine, clock_at, fixtures_named, save
from support.ports import free_port
from support.waiting import wait_until


def contacts(program: Path, work: Path, saved: Path) -> None:
    """Bea has enough weight to revoke without the host. Her server goes silent, and later she withdraws its address."""
    clock = clock_at(WRITTEN)
    host, bea = Machine(program, work / "host", clock), Machine(program, work / "bea", clock)
    host.run("key new ada --algorithm ML-DSA-44")
    bea.run("key new bea --algorithm ML-DSA-44")
    bea.run("key show bea --out ../bea.json")
    host.run("init --name Clinics --founder ada --founder ../bea.json:2 --out ../founding.json")
    bea.run("founding sign ../founding.json")
    host.run("init --from ../founding.json")
    host.run(f"propose authorize-model {tour.MODEL} --title Title --approve")

    def is_in_contacts() -> bool:
        file = host.home / tour.LEDGER / "contacts.json"
        return file.exists() and "did:" in file.read_text()

    host_port, port = free_port(), free_port()
    with host.serve(port=host_port) as server:
        bea.run(f"join {server.url}")
        bea.run(f"vote {tour.MODEL} approve")
        with bea.serve(f"--url http://127.0.0.1:{port}", port):
            wait_until(is_in_contacts, "the contact")
    save(saved, isolated=host)

    with host.serve(port=host_port):
        bea.run("host withdraw-address")
        wait_until(lambda: not is_in_contacts(), "the withdrawal")
    save(saved, alone=host)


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
