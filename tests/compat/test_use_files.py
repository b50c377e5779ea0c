"""What a release stored about uses and their owners still has its effect."""

from pathlib import Path

import pytest
import tour
from machine import WRITTEN, Machine, clock_at, fixtures_named, save
from support.waiting import wait_until
from test_request_files import OPTIONS
from test_warning_files import mailing

SYSTEM = "urn:model:Sepsis"
APPROVED = "ward@clinic.example"
PROPOSED = "kitchen@clinic.example"


def import_row(host: Machine, row: str, options: str = "") -> None:
    (host.home / "systems.csv").write_text(f"name,owner,owner mail,purpose\n{row}\n")
    host.run(f"inventory import systems.csv {options}")
    (host.home / "systems.csv").unlink()


def propose_on_the_page(host: Machine, form: str) -> None:
    with host.serve(OPTIONS) as chair:
        chair.token = (host.home / "token").read_text()
        chair.post_form("/propose", f"kind=authorize-model&title=Title&approve=on&{form}", status=303)


def found_with_a_chair(program: Path, home: Path, moment: str = WRITTEN) -> Machine:
    host = tour.found_alone(program, home, moment)
    (home / "token").write_text(host.run("token create chair --scope read --scope sign")["secret"])
    return host


def second_use(program: Path, work: Path, saved: Path) -> None:
    """One department's use was revoked, and another department then had the same system approved."""
    host = found_with_a_chair(program, work / "departments")
    propose_on_the_page(host, f"subject={SYSTEM}&display_name=Sepsis&owner=Ward")
    tour.decide(host, f"revoke-model {SYSTEM}")
    propose_on_the_page(host, f"subject={SYSTEM}&display_name=Sepsis&owner=Theatre")
    save(saved, departments=host)


def renewal(program: Path, work: Path, saved: Path) -> None:
    """An approval for 30 days was at once renewed for another 10."""
    host = found_with_a_chair(program, work / "renewed")
    grant = tour.decide(host, f"authorize-model {SYSTEM} --duration 30d")
    propose_on_the_page(host, f"subject={SYSTEM}&replaces={grant}&duration=10d&extends=on")
    save(saved, renewed=host)


def owners(program: Path, work: Path, saved: Path) -> None:
    """The owner of an approved use has an address, and so has the owner of one that is still being voted on."""
    host = found_with_a_chair(program, work / "owners")
    import_row(host, f"Sepsis,Ward,{APPROVED},Warning", "--approve")
    import_row(host, f"Menu,Kitchen,{PROPOSED},Translation")
    save(saved, owners=host)


def rejected_imports(program: Path, work: Path, saved: Path) -> None:
    """Two imported systems were rejected, and only Menu was switched off. Scribe was rejected before it ever ran."""
    host = found_with_a_chair(program, work / "rejected", "2025-01-24T01:00:00Z")
    import_row(host, "Sepsis,Ward,,Warning\nMenu,Kitchen,,Translation")
    with host.serve(OPTIONS) as chair:
        chair.token = (host.home / "token").read_text()
        form = "kind=authorize-model&title=Title&subject=urn:model:Scribe&display_name=Scribe&owner=Ward"
        chair.post_form("/propose", form, status=303)
        for name in ("Scribe", "Sepsis", "Menu"):
            vote = host.run(f"vote urn:model:{name} reject")["proposal_id"]
    host.env = clock_at(WRITTEN)
    with host.serve(OPTIONS) as chair:
        chair.token = (host.home / "token").read_text()
        chair.post_form(f"/proposals/{vote}/switched-off", f"use={vote}&note=Uninstalled", status=303)
    save(saved, rejected=host)


restored = fixtures_named("uses")
restored_in_use = fixtures_named("in-use")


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
        wait_until(mail.exists, "the owner's mail")
    assert name in mail.read_text()


def test_a_rejected_use_needs_attention_if_it_was_running_and_is_not_switched_off(restored_in_use):
    host = restored_in_use("rejected")
    # Menu stays off through a second rejection.
    host.env = clock_at("2025-02-09T03:00:00Z")
    with host.serve(OPTIONS) as chair:
        chair.token = (host.home / "token").read_text()
        form = "kind=authorize-model&title=Again&subject=urn:model:Menu&display_name=Menu&owner=Kitchen"
        chair.post_form("/propose", form, status=303)
    host.run("vote urn:model:Menu reject")
    host.env = clock_at("2025-02-17T03:00:00Z")
    stops = host.run("status")["not_switched_off"]
    assert [(stop["use"]["subject"], stop["cause"]) for stop in stops] == [(SYSTEM, "rejection")]
