"""Teams' requests, questions for a team and switch-offs, as a release stored them, still have their effect."""

import re
from pathlib import Path

import pytest
import tour
from machine import WRITTEN, Machine, Server, clock_at, fixtures_named, save

OPTIONS = "--sign-as ada --access tokens"


def form(name: str) -> str:
    return f"display_name={name}&subject=urn:model:{name}&purpose=Notes&owner=Wards&address=wards@clinic.example"


def send_request(chair: Server, name: str) -> str:
    """Returns the team's link."""
    link = re.search(r"/request/\w{32}", chair.post_form("/requests", f"team={name}"))[0]
    Server(chair.url, []).post_form(link, form(name), status=303)
    return link


def sign_the_draft(chair: Server) -> None:
    (draft,) = set(re.findall(r"/drafts/\w{32}", chair.ask("/")))
    chair.post_form(draft, "approve=on", status=303)


def requests(program: Path, work: Path, saved: Path) -> None:
    """Two requests were approved and revoked, and only Scribe was switched off. That for Triage is still unsigned."""
    host = tour.found_alone(program, work / "desk")
    token = host.run("token create chair --scope read --scope sign")["secret"]
    with host.serve(OPTIONS) as chair:
        chair.token = token
        for name in ("Menu", "Scribe"):
            send_request(chair, name)
            sign_the_draft(chair)
            use = host.run(f"check urn:model:{name} --kind model")["grant"]
            stop = tour.decide(host, f"revoke-model urn:model:{name}")
        chair.post_form(f"/proposals/{stop}/switched-off", f"use={use}&note=Uninstalled", status=303)
        link = send_request(chair, "Triage")

    (host.home / "token").write_text(token)
    (host.home / "link").write_text(link)
    save(saved, desk=host)


def abstentions(program: Path, work: Path, saved: Path) -> None:
    """Two members have abstained on a request, and only one has chosen to send the reason to the team."""
    host = Machine(program, work / "panel", clock_at(WRITTEN))
    tour.found(host, Machine(program, work / "absent", host.env))
    token = host.run("token create chair --scope read --scope sign")["secret"]
    with host.serve(OPTIONS) as chair:
        chair.token = token
        (host.home / "link").write_text(send_request(chair, "Scribe"))
        sign_the_draft(chair)
        vote = host.run("proposal show urn:model:Scribe")["proposal_id"]
        chair.post_form(f"/proposals/{vote}", "decision=abstain&rationale=Is+it+biased&to_owner=on", status=303)
    host.run(f"vote {vote} abstain --reason 'My partner works there' --as bea")
    save(saved, panel=host)


restored = fixtures_named("requests")
restored_with_abstentions = fixtures_named("abstentions")


@pytest.mark.parametrize(("correction", "expected"), [(None, "Triage"), ("Sepsis", "Sepsis")])
def test_a_request_can_be_corrected_through_its_link_and_signed(restored, correction, expected):
    host = restored("desk")
    check = f"check urn:model:{expected} --kind model"
    host.run(check, 3)
    with host.serve(OPTIONS) as chair:
        if correction:
            Server(chair.url, []).post_form((host.home / "link").read_text(), form(correction), status=303)
        chair.token = (host.home / "token").read_text()
        sign_the_draft(chair)
    host.run(check)


def test_a_use_that_was_switched_off_needs_no_attention(restored):
    status = restored("desk").run("status")
    assert [stop["use"]["subject"] for stop in status["not_switched_off"]] == ["urn:model:Menu"]


def test_a_team_sees_only_the_abstention_that_was_addressed_to_it(restored_with_abstentions):
    host = restored_with_abstentions("panel")
    with host.serve(OPTIONS) as server:
        page = server.ask((host.home / "link").read_text())
    assert "Is it biased" in page
    assert "My partner" not in page
