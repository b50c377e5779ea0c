"""The files that `secretary_files.py` had a release write still have their effect."""

import email.policy
import re

from board_files import TOLD, UNTOLD, Member, chat
from machine import fixtures_named, wait_for
from secretary_files import ADDRESS, DRAFTED, with_notices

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

        wait_for(lambda: UNTOLD in notices(), "the notice")
        mail = wait_for(lambda: mail_to_sam(host), "the mail")

    assert TOLD not in notices()
    assert (UNTOLD in mail, TOLD in mail) == (True, False), mail
