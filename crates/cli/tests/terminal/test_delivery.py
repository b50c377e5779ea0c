"""What a command that signs a stop shows and waits for on a laptop whose link to the only server is poor."""

import http.client
import threading
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from subprocess import DEVNULL

from support.ports import wait_for_port
from support.program import places
from support.terminal import typed

from group import GroupTest, Machine

STOP = "stop triage --reason Unsafe"
WAITING = "Press Enter to stop waiting"


class Link(ThreadingHTTPServer):
    """Passes requests on to a port. It drops all while it `is_down`, and holds those for the paths in `held`."""

    def __init__(self, port):
        super().__init__(("127.0.0.1", 0), Forwarder)
        self.port = port
        self.is_down = False
        self.held = ()
        self.has_held = False
        self.released = threading.Event()


class Forwarder(BaseHTTPRequestHandler):
    def do_GET(self):
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        if self.server.is_down:
            return
        if self.path.startswith(self.server.held):
            self.server.has_held = True
            self.server.released.wait()
            return
        host = http.client.HTTPConnection("127.0.0.1", self.server.port)
        host.request(self.command, self.path, body or None, dict(self.headers))
        reply = host.getresponse()
        # The client may have given up.
        with suppress(OSError):
            self.send_response_only(reply.status)
            self.send_header("connection", "close")
            self.end_headers()
            self.wfile.write(reply.read())
        host.close()

    do_POST = do_GET


class Delivery(GroupTest):
    def setUp(self):
        super().setUp()
        self.grant = self.decide("authorize-model triage")
        listen = f"serve --listen 127.0.0.1:{self.port}"
        self.enterContext(self.host.background(listen, stdout=DEVNULL, stderr=DEVNULL))
        wait_for_port(self.port)

        self.link = self.enterContext(Link(self.port))
        threading.Thread(target=self.link.serve_forever).start()
        self.addCleanup(self.link.shutdown)
        self.addCleanup(self.link.released.set)
        env = {**places(self.home / "laptop"), "ALTHING_KEYS": self.host.env["ALTHING_KEYS"], "NO_COLOR": "1"}
        self.laptop = Machine(env=env, cwd=self.home)
        self.laptop.run(f"join http://127.0.0.1:{self.link.server_port}")

    def at_question(self, first=STOP, second=STOP):
        """Has one member sign at the host, and starts the deciding member's command on the laptop."""
        self.host.run(f"{first} --as ada", code=3)
        terminal = self.enterContext(typed(self.laptop, f"{second} --as cy"))
        terminal.read_until("Sign this?")
        return terminal

    def is_allowed_at_host(self):
        return {0: True, 3: False}[self.host.attempt("check triage").returncode]

    def test_the_deciding_voter_waits_until_the_link_returns(self):
        terminal = self.at_question()
        self.link.is_down = True
        terminal.answer("", "y")
        self.assertIn("Stopped on this machine only.", terminal.read_until(WAITING))
        self.assertTrue(self.is_allowed_at_host())

        self.link.is_down = False
        self.assertEqual(terminal.exit_code(), 0)
        self.assertFalse(self.is_allowed_at_host())

    def test_enter_ends_the_wait_for_a_hung_host_with_exit_code_3(self):
        terminal = self.at_question()
        self.link.held = ("/",)
        terminal.answer("", "y")
        terminal.answer("Enter gives up", "")
        self.assertNotIn(WAITING, terminal.read_until("Repeat this command"))
        self.assertEqual(terminal.exit_code(), 3)
        self.assertTrue(self.is_allowed_at_host())

    def test_stopped_is_shown_before_the_host_has_been_asked_to_record_it(self):
        terminal = self.at_question()
        self.link.held = ("/v1/statements", "/v1/session")
        terminal.answer("", "y")
        terminal.read_until("Stopped. Catching up")
        self.assertFalse(self.is_allowed_at_host())
        self.assertEqual(terminal.exit_code(), 0)

    def test_an_offer_does_not_wait_for_the_ledger(self):
        terminal = self.at_question(first=f"{STOP} --revoke", second=f"{STOP} --freeze")
        self.link.held = ("/v1/statements",)
        terminal.answer("", "y")
        terminal.read_until("[y/N]")
        self.assertFalse(self.link.has_held)

        self.link.held = ()
        terminal.answer("", "n")
        self.assertEqual(terminal.exit_code(), 3)
        self.assertEqual(self.laptop.run("status --offline")["kept"], [])

    def test_the_first_voter_is_told_when_its_vote_has_arrived(self):
        self.link.is_down = True
        terminal = self.enterContext(typed(self.laptop, f"{STOP} --as cy"))
        terminal.answer("Sign this?", "y")
        terminal.read_until(WAITING)

        self.link.is_down = False
        terminal.read_until("Your vote is in the ledger now.")
        self.assertEqual(terminal.exit_code(), 3)
        self.host.run(f"{STOP} --as ada")

    def at_question_of_vote(self):
        """As `at_question`, for a vote on the revocation of one of two versions."""
        self.decide("authorize-model triage --scope version=2")
        self.host.run(f"propose revoke-model triage --grant {self.grant} --title Unsafe --approve --as ada")
        terminal = self.enterContext(typed(self.laptop, "vote triage approve --as cy"))
        terminal.read_until("Sign this?")
        return terminal

    def test_a_deciding_vote_waits_until_the_ledger_has_it(self):
        terminal = self.at_question_of_vote()
        self.link.is_down = True
        terminal.answer("", "y")
        self.assertIn("on this machine only", terminal.read_until(WAITING))
        self.assertTrue(self.is_allowed_at_host())

        self.link.is_down = False
        self.assertEqual(terminal.exit_code(), 0)
        self.assertFalse(self.is_allowed_at_host())
        self.host.run("check triage --context version=2")

    def test_a_stranded_vote_asks_to_be_repeated(self):
        terminal = self.at_question_of_vote()
        self.link.is_down = True
        terminal.answer("", "y")
        terminal.answer(WAITING, "")
        self.assertNotIn("will be sent", terminal.read_until("repeat this command"))
        self.assertEqual(terminal.exit_code(), 1)

        error = self.laptop.run("vote triage approve --as cy", code=1)["error"]
        self.assertEqual(error["code"], "host.kept")
        self.assertIn("repeat this command", error["hint"])
        self.link.is_down = False
        self.laptop.run("vote triage approve --as cy")
        self.assertFalse(self.is_allowed_at_host())

    def test_a_repeated_vote_signs_no_newer_vote_on_the_same_model(self):
        stop = self.host.run("propose revoke-model triage --title Unsafe --approve --as ada")["proposal_id"]
        self.laptop.run("status")
        self.link.is_down = True
        self.laptop.run("vote triage approve --as cy", code=1)

        self.link.is_down = False
        newer = self.host.run("propose authorize-model triage --scope version=4 --title Four --as ada")["proposal_id"]
        self.assertEqual(self.laptop.run("vote triage approve --as cy")["proposal_id"], stop)
        self.assertEqual(self.laptop.run("vote triage approve --as cy")["proposal_id"], newer)
