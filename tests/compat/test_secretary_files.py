"""What a release kept about secretaries and notices still has its effect."""

import email.policy
import re
import shutil
from pathlib import Path

import tour
from machine import Machine, Server, fixtures_named
from support.ports import free_port
from support.waiting import wait_until
from test_board_files import TOLD, UNTOLD, Member, canonical, chat, notifying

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
    host = tour.found_alone(program, work / "office")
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
        wait_until(lambda: has_noted("webhook.json", '"notices":['), "the server's first look")

        freeze = tour.decide(host, f"emergency-freeze {TOLD} --duration 3d")
        wait_until(lambda: has_noted("webhook.json", freeze) and has_noted("subscribers.json", freeze), "both notices")

    tour.decide(host, f"emergency-freeze {UNTOLD} --duration 3d")
    shutil.copytree(host.home, saved / "office", ignore=shutil.ignore_patterns("mailbox", "message", "sendmail"))


restored = fixtures_named("secretary")


def test_a_secretary_still_prepares_and_never_signs(restored):
    form = "kind=authorize-model&subject=next&title=Next"
    with restored("office").serve("--sign-as ada --access tokens") as server:
        server.post_form("/drafts/proposal", form, status=401)
        Member.named("sam").log_in(server)
        server.post_form("/drafts/proposal", form, status=303)
        server.post_form("/propose", form, status=403)


def test_a_draft_can_be_signed(restored):
    host = restored("office")
    host.run(f"check {DRAFTED} --kind model", 3)
    with host.serve("--sign-as ada --access tokens") as server:
        server.token = (host.home / "token").read_text()
        draft = re.search(r"/drafts/\w{32}", server.ask("/"))[0]
        server.post_form(draft, "approve=on", status=303)
    host.run(f"check {DRAFTED} --kind model")


def mail_to_sam(host):
    for text in re.split(r"(?m)^(?=To: )", (host.home / "mailbox").read_text()):
        message = email.message_from_string(text, policy=email.policy.default)
        if message["To"] == ADDRESS:
            return message.get_body("plain").get_content()
    return None


def test_personal_mail_and_a_webhook_get_only_the_notices_that_they_lack(restored):
    host = restored("office")
    with chat(host.port_in("webhook.json")) as (url, received), host.serve(with_notices(host, url)):

        def notices():
            return "".join(body.decode() for headers, body in received if "-notice-" in headers["webhook-id"])

        wait_until(lambda: UNTOLD in notices(), "the notice")
        mail = wait_until(lambda: mail_to_sam(host), "the mail")

    assert TOLD not in notices()
    assert (UNTOLD in mail, TOLD in mail) == (True, False), mail
