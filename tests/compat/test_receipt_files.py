"""A release's receipts of a group whose members and keys changed still verify."""

import json
import shutil
from pathlib import Path

import tour
from machine import WRITTEN, Machine, clock_at, fixtures_named, save
from support.ports import free_port
from support.waiting import wait_until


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
            wait_until(is_cosigned, "the cosigned checkpoint")

    # A list without `position` could follow only a founder's first rotation.
    host.run("key new bea-2 --algorithm ML-DSA-44")
    host.run("rotate-key bea-2 --as bea")
    (auditor.home / "members.json").write_text(json.dumps(host.run("receipt members")))
    host.run("key new bea-3 --algorithm ML-DSA-44")
    host.run("rotate-key bea-3 --as bea-2")

    host.run(f"receipt create {grant} --as ada --as bea-3 --out ../auditor/after.json")
    auditor.run(f"receipt show after.json --group {ledger}")
    save(saved, host=host, auditor=auditor)


restored = fixtures_named("receipts")


def trust_from_founders(auditor, receipt):
    ledger = (auditor.home / "ledger-id").read_text()
    return auditor.run(f"receipt show {receipt} --group {ledger} --state {receipt}.state")["trust"]


def test_a_receipt_leads_from_the_founders_through_an_admission_and_rotations(restored):
    trust = trust_from_founders(restored("auditor"), "after.json")
    assert (trust["cosigned_groups"], trust["rotations"], trust["caveats"]) == (1, 2, ["ledger-id-only"])


def test_a_member_list_says_which_changes_came_after_it(restored):
    trust = restored("auditor").run("receipt show after.json --members members.json --state empty")["trust"]
    assert (trust["cosigned_groups"], trust["rotations"], trust["caveats"]) == (0, 1, [])


def test_a_remembered_group_supersedes_an_older_receipt(restored):
    auditor = restored("auditor")
    assert auditor.run("receipt show after.json")["trust"]["anchor"] == "remembered"
    assert "superseded" in auditor.run("receipt show before.json")["trust"]["caveats"]


def test_a_kept_checkpoint_spares_a_new_receipt_the_ballots(restored):
    host = restored("host")
    auditor = restored("auditor")
    grant = auditor.run("receipt show after.json")["grant"]
    # These two are no majority of the founders, so their signatures cannot vouch for the admission.
    create = f"receipt create {grant} --as ada --as dan"
    host.run(f"{create} --out ../auditor/kept.json")
    assert "ballots" not in trust_from_founders(auditor, "kept.json")["caveats"]

    shutil.rmtree(host.home / tour.LEDGER / "checkpoints-v1")
    host.run(f"{create} --out ../auditor/lost.json")
    assert "ballots" in trust_from_founders(auditor, "lost.json")["caveats"]
