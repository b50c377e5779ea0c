"""The files that `board_files.py` had a release write still have their effect."""

import base64
import email.policy
import hmac
import json
import shutil

import tour
from board_files import FOUNDERS, TOLD, UNTOLD, Member, Passkey, chat, finish_founding, notifying, serve_founders
from machine import fixtures_named, wait_for

restored = fixtures_named("board")


def members(host):
    return {member["name"]: member for member in host.run("node list")["nodes"]}


def test_a_founding_keeps_its_links_keys_and_signatures(restored):
    host = restored("founding")
    with serve_founders(host) as server:
        finish_founding(host, server)
    assert tuple(members(host)) == FOUNDERS


def test_the_server_still_releases_its_half_of_a_passkey_members_key(restored):
    host = restored("handed-over")
    with serve_founders(host) as server:
        ada = Member(Passkey("ada").voting_seed(server, server.url.replace("127.0.0.1", "localhost")))
        assert ada.log_in(server) == members(host)["ada"]["id"]


def test_a_handover_begun_before_the_upgrade_completes(restored):
    host = restored("handover")
    assert members(host)["ada"]["is_host"]
    with serve_founders(host) as server:
        Member.named("cid").support_the_candidate(server)
    assert members(host)["bea"]["is_host"]


def test_the_former_hosts_anchor_still_exposes_deleted_records(restored):
    host = restored("handed-over")
    host.run("records verify")
    shutil.rmtree(host.home / tour.LEDGER / "records")
    shutil.rmtree(host.home / ".local/state")
    host.attempt(tour.RECORD, stdin='{"patient":"kept","input":2}\n')
    assert json.loads(host.attempt("records verify").stdout)["error"]["code"] == "records.other"


def test_notifications_resume_where_they_stopped(restored):
    host = restored("notifier")
    secret = (host.home / tour.LEDGER / "webhook-secret").read_text().strip().removeprefix("whsec_")
    with chat(host.port_in("webhook.json")) as (url, received), host.serve(notifying(host, url)):
        headers, body = wait_for(lambda: received, "the webhook")[0]
        mail = wait_for((host.home / "mailbox").read_text, "the mail")

    assert UNTOLD.encode() in body
    signed = f"{headers['webhook-id']}.{headers['webhook-timestamp']}.".encode() + body
    signature = base64.b64encode(hmac.digest(base64.b64decode(secret), signed, "sha256")).decode()
    assert headers["webhook-signature"] == f"v1,{signature}"
    text = email.message_from_string(mail, policy=email.policy.default).get_body("plain").get_content()
    assert (UNTOLD in text, TOLD in text) == (True, False), text
