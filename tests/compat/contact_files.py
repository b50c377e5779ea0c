"""Makes a release write when its host last heard from a server. `test_contact_files.py` reads it."""

from pathlib import Path

import tour
from machine import WRITTEN, Machine, clock_at, free_port, wait_for
from stop_files import save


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
            wait_for(is_in_contacts, "the contact")
    save(saved, isolated=host)

    with host.serve(port=host_port):
        bea.run("host withdraw-address")
        wait_for(lambda: not is_in_contacts(), "the withdrawal")
    save(saved, alone=host)
