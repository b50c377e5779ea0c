"""What a release kept for a board still works. `test_passkey.py` reads it too.

`Member` does what the release's pages do in a browser.
"""

import base64
import email.policy
import hashlib
import hmac
import html
import json
import re
import shutil
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import tour
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, mldsa
from machine import WRITTEN, Machine, Server, clock_at, fixtures_named
from support.ports import free_port
from support.waiting import wait_until

FOUNDERS = ("ada", "bea", "cid")
TOLD = "did:example:told"
UNTOLD = "did:example:untold"


def b64(data: bytes) -> str:
    return base64.b64encode(data).decode()


def canonical(value: object) -> str:
    return json.dumps(value, sort_keys=True, separators=(",", ":"))


def statement_on(page: str) -> str:
    (statement,) = re.findall(r'data-statement="([^"]*)"', page)
    return html.unescape(statement)


class Passkey:
    """An authenticator whose secrets are fixed by its name, so that a test can load them into a browser."""

    def __init__(self, name: str):
        self.id = f"credential of {name}".encode()
        self.prf_secret = f"PRF of {name}".encode()
        self.key = ec.derive_private_key(int.from_bytes(hashlib.sha256(self.id).digest()[1:], "big"), ec.SECP256R1())

    def register(self, server: Server, path: str, origin: str) -> None:
        public = self.key.public_key()
        der = public.public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)
        server.ask(path, {"id": b64(self.id), "public_key": b64(der), "algorithm": -7, "origin": origin})

    def voting_seed(self, server: Server, origin: str) -> bytes:
        login = server.ask("/login/challenge", {})
        challenge = base64.urlsafe_b64encode(login["challenge"].encode()).decode().rstrip("=")
        client = json.dumps({"type": "webauthn.get", "challenge": challenge, "origin": origin}).encode()
        # The relying party, the flags for a present and verified user, and a counter of 0.
        device = hashlib.sha256(b"localhost").digest() + b"\x05\0\0\0\0"
        signature = self.key.sign(device + hashlib.sha256(client).digest(), ec.ECDSA(hashes.SHA256()))
        assertion = {"id": self.id, "client_data": client, "authenticator_data": device, "signature": signature}
        secret = server.ask("/login/passkey", {name: b64(value) for name, value in assertion.items()})["secret"]
        output = hmac.digest(self.prf_secret, f"althing/passkey/v1\n{login['salt']}".encode(), "sha256")
        return hashlib.sha256(b"althing/passkey/v2\n" + output + base64.b64decode(secret)).digest()


class Member:
    def __init__(self, seed: bytes):
        self.key = mldsa.MLDSA65PrivateKey.from_seed_bytes(seed)
        self.public = {"algorithm": "ML-DSA-65", "public_key": b64(self.key.public_key().public_bytes_raw())}

    @classmethod
    def named(cls, name: str) -> "Member":
        return cls(hashlib.sha256(name.encode()).digest())

    def node_id(self) -> str:
        return "did:pqaid:" + hashlib.sha3_256(self.key.public_key().public_bytes_raw()).hexdigest()

    def sign(self, domain: str, text: str) -> str:
        return b64(self.key.sign(f"althing/{domain}/v1\n{text}".encode()))

    def sign_founding(self, server: Server, link: str) -> None:
        server.ask(f"{link}/signature", self.sign("founding", statement_on(server.ask(link))))

    def log_in(self, server: Server) -> str:
        challenge = server.ask("/login/challenge", {})["challenge"]
        login = {"challenge": challenge, "key": self.public, "signature": self.sign("browser-login", challenge)}
        return server.ask("/login/key", login)["member"]

    def stand(self, server: Server, successor: "Member") -> None:
        """Registers a machine key that the server holds, which takes a new voting key, and asks to host."""
        node = self.log_in(server)
        machine_key = server.ask("/hosting/key", {})["machine_key"]
        login = server.ask("/login/challenge", {})
        claim = {"machine_key": machine_key, "node": node, "voting_key": successor.public}
        keys = claim | {"proof": successor.sign("key-claim", canonical(claim | {"ledger": login["ledger"]}))}
        statement = {"keys": keys, "ledger": login["ledger"], "rotated_at": login["now"]}
        rotation = {"signature": self.sign("rotation", canonical(statement)), "statement": statement}
        server.ask("/v1/statements", json.loads(canonical({"rotate_key": rotation})))
        successor.log_in(server)
        server.ask("/hosting/stand", {})

    def support_the_candidate(self, server: Server) -> None:
        self.log_in(server)
        statement = statement_on(server.ask("/hosting"))
        server.ask("/hosting/sign", {"signature": self.sign("host", statement), "statement": json.loads(statement)})


@contextmanager
def serve_founders(host: Machine) -> Iterator[Server]:
    """Serves a group that may not exist yet, at the address that it was given."""
    port = json.loads((host.home / "board.json").read_text())["port"]
    server = Server(f"http://127.0.0.1:{port}", [])
    with host.background(f"serve --listen 127.0.0.1:{port} --url http://localhost:{port} --access open --log error"):
        wait_until(server.is_listening, "the server")
        yield server


def finish_founding(host: Machine, server: Server) -> None:
    """Adds the last signature. The server then restarts with a ledger."""
    Member.named("cid").sign_founding(server, json.loads((host.home / "board.json").read_text())["links"][-1])
    wait_until(lambda: server.is_listening("/readyz"), "the founded group")


def board(program: Path, work: Path, saved: Path) -> None:
    """Saves a board before its last founder signs, during a handover, and after it. Ada uses a passkey."""
    host = Machine(program, work / "board", clock_at(WRITTEN))
    origin = f"http://localhost:{(port := free_port())}"
    invited = host.run(f"init --name Board --url {origin} " + " ".join(f"--invite {name}" for name in FOUNDERS))
    links = [founder["link"].removeprefix(origin) for founder in invited["founders"]]
    (host.home / "board.json").write_text(json.dumps({"port": port, "links": links}))
    with serve_founders(host) as server:
        Passkey("ada").register(server, f"{links[0]}/passkey", origin)
        members = [Member(Passkey("ada").voting_seed(server, origin)), Member.named("bea"), Member.named("cid")]
        for member, link in zip(members, links, strict=True):
            server.ask(link, {"voting_key": member.public})
        for member, link in zip(members[:2], links, strict=False):
            member.sign_founding(server, link)
        shutil.copytree(host.home, saved / "founding")
        finish_founding(host, server)

    host.run(tour.RECORD, stdin='{"patient":"kept","input":1}\n')
    with serve_founders(host) as server:
        wait_until(lambda: host.run("records verify")["anchored"], "the server's anchor")
        Member.named("bea").stand(server, Member.named("bea's second key"))
    shutil.copytree(host.home, saved / "handover")
    with serve_founders(host) as server:
        Member.named("cid").support_the_candidate(server)
    shutil.copytree(host.home, saved / "handed-over")


@contextmanager
def chat(port: int) -> Iterator[tuple[str, list]]:
    """Yields a webhook's URL, and the (headers, body) of everything that it receives."""
    received = []

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            received.append((self.headers, self.rfile.read(int(self.headers["Content-Length"]))))
            self.send_response_only(204)
            self.end_headers()

    with HTTPServer(("127.0.0.1", port), Handler) as receiver:
        threading.Thread(target=receiver.serve_forever).start()
        try:
            yield f"http://127.0.0.1:{port}/", received
        finally:
            receiver.shutdown()


def notifying(host: Machine, webhook: str) -> str:
    """Returns the options of a server that posts to `webhook`, and appends its mail to `mailbox`."""
    (host.home / "mailbox").write_text("")
    sendmail = host.home / "sendmail"
    sendmail.write_text("#!/bin/sh\n/bin/cat >message && /bin/cat message >>mailbox\n")
    sendmail.chmod(0o700)
    return f"--sign-as ada --webhook {webhook} --mail board@clinic.example --sendmail {sendmail}"


def notifications(program: Path, work: Path, saved: Path) -> None:
    """One proposal was announced by mail and webhook, and another was made after the server had stopped."""
    host = Machine(program, work / "notifier", clock_at(WRITTEN))
    host.run("key new ada --algorithm ML-DSA-44")
    host.run("init --name Clinic --founder ada")
    cursor, told = (host.home / tour.LEDGER / name for name in ("webhook.json", "mail.json"))
    with chat(free_port()) as (url, received), host.serve(notifying(host, url)):
        wait_until(lambda: cursor.exists() and told.exists(), "the server's first look")
        before = cursor.read_text(), told.read_text()
        host.run(f"propose authorize-agent {TOLD} --title Announced")
        wait_until(lambda: cursor.read_text() != before[0] and told.read_text() != before[1], "both notifications")
    host.run(f"propose authorize-agent {UNTOLD} --title Waiting")
    shutil.copytree(host.home, saved / "notifier", ignore=shutil.ignore_patterns("mailbox", "message", "sendmail"))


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
        headers, body = wait_until(lambda: received, "the webhook")[0]
        mail = wait_until((host.home / "mailbox").read_text, "the mail")

    assert UNTOLD.encode() in body
    signed = f"{headers['webhook-id']}.{headers['webhook-timestamp']}.".encode() + body
    signature = base64.b64encode(hmac.digest(base64.b64decode(secret), signed, "sha256")).decode()
    assert headers["webhook-signature"] == f"v1,{signature}"
    text = email.message_from_string(mail, policy=email.policy.default).get_body("plain").get_content()
    assert (UNTOLD in text, TOLD in text) == (True, False), text
