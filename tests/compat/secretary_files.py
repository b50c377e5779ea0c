"""Makes a release write what it keeps about secretaries and notices. `test_secretary_files.py` reads it."""

import re
import shutil
from pathlib import Path

import tour
from backup_files import found_alone
from board_files import TOLD, UNTOLD, Member, canonical, chat, notifying
from machine import Machine, Server, free_port, wait_for

ADDRESS = "sam@clinic.example"
DRAFTED = "did:example:drafted"


def with_notices(host: Machine, webhook: str) -> str:
    return f"{notifying(host, webhook)} --webhook-notices --access tokens"


def appoint_sam(chair: Server) -> Server:
    """Returns the secretary's connection, logged in."""
    sam = Member.named("sam")
    browser = Server(chair.url, [])
    link = re.search(r"/join/\w{32}", chair.post_form("/invitations", "name=Sam&secretary=on"))[0]
    ledger = browser.ask("/login/challenge", {})["ledger"]
    claim = {"node": sam.node_id(), "voting_key": sam.public}
    browser.ask(link, claim | {"proof": sam.sign("key-claim", canonical(claim | {"ledger": ledger}))})

    sam.log_in(browser)
    fingerprint = re.search(r'class="fingerprint">([^<]*)', browser.ask(link))[1].replace(" ", "")
    chair.post_form("/invitations/confirm", f"name=sam&fingerprint={fingerprint}")
    return browser


def secretary(program: Path, work: Path, saved: Path) -> None:
    """Sam prepared a draft. Sam and a webhook had notice of one freeze, and another began after the server stopped."""
    host = found_alone(program, work / "office")
    for subject in (TOLD, UNTOLD):
        tour.decide(host, f"authorize-model {subject}")
    token = host.run("token create chair --scope read --scope sign --operator")["secret"]
    (host.home / "token").write_text(token)

    def has_noted(file: str, text: str) -> bool:
        path = host.home / tour.LEDGER / file
        return path.exists() and text in path.read_text()

    with chat(free_port()) as (url, _), host.serve(with_notices(host, url)) as chair:
        chair.token = token
        sam = appoint_sam(chair)
        sam.post_form("/mail", f"address={ADDRESS}")
        sam.post_form("/drafts/proposal", f"kind=authorize-model&subject={DRAFTED}&title=Drafted", status=303)
        wait_for(lambda: has_noted("webhook.json", '"notices":['), "the server's first look")

        freeze = tour.decide(host, f"emergency-freeze {TOLD} --duration 3d")
        wait_for(lambda: has_noted("webhook.json", freeze) and has_noted("subscribers.json", freeze), "both notices")

    tour.decide(host, f"emergency-freeze {UNTOLD} --duration 3d")
    shutil.copytree(host.home, saved / "office", ignore=shutil.ignore_patterns("mailbox", "message", "sendmail"))
