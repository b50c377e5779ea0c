"""A release's invitations and appointments are still tied to the member who made them."""

import re
from pathlib import Path

import pytest
import tour
from machine import WRITTEN, Machine, Server, clock_at, fixtures_named, save
from test_secretary_files import appoint_sam


def log_in(host: Machine, server: Server, member: str) -> None:
    """A bearer token would act as an operator, whereas a browser's login acts as the server's member."""
    token = host.run(f"token create {member} --scope read --scope sign --member {member} --operator")["secret"]
    server.post_form("/login", f"token={token}", status=303)


def sponsor(program: Path, work: Path, saved: Path) -> None:
    """Bea has invited Eve, and has appointed Sam as secretary."""
    host = Machine(program, work / "board", clock_at(WRITTEN))
    for name in ("ada", "bea", "cid"):
        host.run(f"key new {name} --algorithm ML-DSA-44")
    host.run("init --name Board --founder ada:9 --founder bea --founder cid")
    with host.serve("--sign-as bea --access tokens") as chair:
        log_in(host, chair, "bea")
        appoint_sam(chair)
        link = re.search(r"/join/\w{32}", chair.post_form("/invitations", "name=Eve"))[0]
    (host.home / "link").write_text(link)
    save(saved, board=host)


restored = fixtures_named("sponsors")


@pytest.mark.parametrize(("removed", "is_sponsor"), [("bea", True), ("cid", False)])
def test_only_the_sponsors_removal_ends_an_invitation_and_questions_a_secretary(restored, removed, is_sponsor):
    host = restored("board")
    tour.decide(host, f"remove-node {removed}")
    with host.serve("--sign-as ada --access tokens") as server:
        status, _ = server.attempt((host.home / "link").read_text())
        assert status == (404 if is_sponsor else 200)

        log_in(host, server, "ada")
        assert ("/secretaries/keep" in server.ask("/")) == is_sponsor
