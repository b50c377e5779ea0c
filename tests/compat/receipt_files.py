"""Makes a release write receipts of a group whose members and keys changed. `test_receipt_files.py` reads them."""

import json
from pathlib import Path

import tour
from machine import WRITTEN, Machine, clock_at, free_port, wait_for
from stop_files import save


def changed_group(program: Path, work: Path, saved: Path) -> None:
    """Dan was admitted, which ada and cid cosigned. Bea then rotated her key twice, and an auditor saw the result."""
    clock = clock_at(WRITTEN)
    host, replica, auditor = (Machine(program, work / name, clock) for name in ("host", "replica", "auditor"))
    port = free_port()
    ledger = tour.found(host, replica, f"--url http://127.0.0.1:{port}")
    (auditor.home / "ledger-id").write_text(ledger)
    grant = tour.decide(host, f"authorize-model {tour.MODEL}")
    host.run(f"receipt create {grant} --as ada --as bea --out ../auditor/before.json")

    def is_cosigned() -> bool:
        checkpoints = (host.home / tour.LEDGER / "checkpoints-v1").glob("*.txt")
        return any(path.read_text().count("\n— ") >= 2 for path in checkpoints)

    with host.serve(port=port) as server:
        replica.run(f"join {server.url}")
        with replica.serve():
            host.run("key new dan --algorithm ML-DSA-44")
            host.run(f"key claim dan --group {ledger} --out ../dan.json")
            tour.decide(host, "add-node ../dan.json --weight 2")
            wait_for(is_cosigned, "the cosigned checkpoint")

    # A list without `position` could follow only a founder's first rotation.
    host.run("key new bea-2 --algorithm ML-DSA-44")
    host.run("rotate-key bea-2 --as bea")
    (auditor.home / "members.json").write_text(json.dumps(host.run("receipt members")))
    host.run("key new bea-3 --algorithm ML-DSA-44")
    host.run("rotate-key bea-3 --as bea-2")

    host.run(f"receipt create {grant} --as ada --as bea-3 --out ../auditor/after.json")
    auditor.run(f"receipt show after.json --group {ledger}")
    save(saved, host=host, auditor=auditor)
