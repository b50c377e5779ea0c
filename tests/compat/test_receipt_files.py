"""The files that `receipt_files.py` had a release write still have their effect."""

import shutil

import tour
from machine import fixtures_named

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
