"""The files that `use_files.py` had a release write still have their effect."""

import pytest
import tour
from machine import fixtures_named, wait_for
from use_files import APPROVED, PROPOSED, SYSTEM
from warning_files import mailing

restored = fixtures_named("uses")


def test_an_approval_stays_with_the_use_that_it_was_signed_for(restored):
    uses = restored("departments").run("authorization list")["uses"]
    assert sorted(use["owner"] for use in uses if use["subject"] == SYSTEM) == ["Theatre", "Ward"]


def test_a_renewal_repeats_the_term_that_the_last_one_added(restored):
    host = restored("renewed")
    renewal = host.run(f"propose renew {SYSTEM} --title Again")["proposal_id"]
    assert host.run(f"proposal show {renewal}")["action"]["duration_seconds"] == 10 * 86_400


@pytest.mark.parametrize(("name", "address"), [("Sepsis", APPROVED), ("Menu", PROPOSED)])
def test_an_owner_is_mailed_about_a_decision(restored, name, address):
    host = restored("owners")
    if address == APPROVED:
        tour.decide(host, f"revoke-model urn:model:{name}")
    else:
        host.run(f"vote urn:model:{name} approve")

    mail = host.home / "mailbox" / address
    with host.serve(mailing(host)):
        wait_for(mail.exists, "the owner's mail")
    assert name in mail.read_text()
