"""Makes a release write a team's request, and the switch-off of a use. `test_request_files.py` reads them."""

import re
from pathlib import Path

import tour
from backup_files import found_alone
from machine import Server
from stop_files import save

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
    host = found_alone(program, work / "desk")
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
