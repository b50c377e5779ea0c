"""Every surface says which environment a release is for, and which token asked for it. ALTHING names the program."""

import email.policy
import html
import json
import re
import subprocess
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.request import ProxyHandler, Request, build_opener

from support.ports import wait_for_port
from support.waiting import wait_until

from group import GroupTest, in_days

PROPOSER = 'ada (for token "nightly")'
PRODUCTION = "fraud --context environment=prod --artifact v2"


def visible(page):
    return html.unescape(re.sub(r"(?s)<(style|script|pre).*?</\1>|<[^>]+>", "", page))


class Webhook(BaseHTTPRequestHandler):
    def do_POST(self):
        self.server.posts.append(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
        self.send_response_only(204)
        self.end_headers()


class Release(GroupTest):
    def setUp(self):
        """Production runs version 1 and staging version 2, which the pipeline asks to promote."""
        super().setUp()
        for version in ("v1", "v2"):
            (self.home / version).mkdir()
            (self.home / version / "weights").write_text(version)
        self.running = self.decide("authorize-model fraud --scope environment=prod --artifact v1")
        self.decide("authorize-model fraud --scope environment=staging --artifact v2")
        self.pipeline = self.client(self.host.run("token create nightly --propose fraud --member ada")["secret"])
        self.reader = self.host.run("token create reader --scope read")["secret"]

        self.serve()
        request = "propose authorize-model fraud --scope environment=prod --artifact v2 --title Promote --remote"
        self.release = self.pipeline.run(request)["proposal_id"]
        digest = min(self.host.run(f"proposal show {self.release}")["action"]["scope"]["artifact"])
        self.limits = f"environment=prod, files {digest[:8]}"

    def serve(self):
        self.webhook = self.enterContext(HTTPServer(("127.0.0.1", 0), Webhook))
        self.webhook.posts = []
        threading.Thread(target=self.webhook.serve_forever).start()
        self.addCleanup(self.webhook.shutdown)
        sendmail = self.home / "sendmail"
        sendmail.write_text("#!/bin/sh\ncat > draft.$$ && mv draft.$$ mail.$$\n")
        sendmail.chmod(0o700)

        server = self.host.background(
            f"serve --listen 127.0.0.1:{self.port} --sign-as ada --access tokens",
            f"--webhook http://127.0.0.1:{self.webhook.server_port} --mail board@example.org --sendmail {sendmail}",
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
        )
        wait_for_port(self.port, process=self.enterContext(server))
        wait_until((self.home / "ledger/webhook.json").exists, "the webhook's start")

    def page(self, path):
        request = Request(self.url + path, headers={"Authorization": f"Bearer {self.reader}", "Accept": "text/html"})
        with build_opener(ProxyHandler({})).open(request) as response:
            return visible(response.read().decode())

    def mail(self):
        files = self.home.glob("mail.*")
        messages = [email.message_from_bytes(file.read_bytes(), policy=email.policy.default) for file in files]
        bodies = [message.get_body(["plain"]).get_content() for message in messages]
        return "".join(body for body in bodies if "Promote" in body)

    def test_each_surface_has_the_environment_and_the_token(self):
        commands = ["proposal list", f"proposal show {self.release}", "log", "status --as bo"]
        surfaces = {command: self.host.output(command) for command in commands}
        surfaces |= {path: self.page(path) for path in ("/", f"/proposals/{self.release}", "/timeline")}
        surfaces["mail"] = wait_until(self.mail, "a mail")
        post = wait_until(lambda: self.webhook.posts, "a post")[0]
        surfaces["webhook"] = post["text"]

        self.vote(self.release)
        surfaces["why"] = self.host.output(f"check {PRODUCTION} --why")
        surfaces["report"] = visible(self.host.output("report --since 2020-01-01 --out -"))
        surfaces["export"] = visible(self.host.output("export --format html"))

        # A page sets the parts of a label apart by their look, and a sentence by a comma.
        label = self.limits.replace(",", ",?")
        for name, shown in surfaces.items():
            with self.subTest(name):
                text = " ".join(shown.split())
                self.assertRegex(text, label)
                self.assertIn(PROPOSER, text)
                self.assertNotRegex(text, r"ada( propose|: .?Promote)|roposed by ada(?! \()")
        self.assertRegex(self.page("/proposals"), label)
        self.assertIn("ada proposes: The model urn:model:fraud may run", post["data"]["entry"]["sentence"])

    def test_a_denial_names_the_grant_of_production_and_the_vote_that_can_pass(self):
        for machine in (self.host, self.pipeline):
            for command in (f"check {PRODUCTION}", f"run {PRODUCTION} -- true"):
                denial = machine.attempt(command)
                self.assertEqual(denial.returncode, 3)
                self.assertRegex(denial.stdout + denial.stderr, f"(?s){self.running[:8]}.*{self.release[:8]}")
                self.assertIn('"weights"', denial.stdout + denial.stderr)

        elsewhere = self.pipeline.run("check fraud --context environment=test --artifact v2", code=3)
        self.assertNotIn(self.release[:8], elsewhere["sentence"])

    def test_a_denial_names_a_rejected_release_until_it_is_proposed_again(self):
        self.vote(self.release, "reject --reason Untested")
        for machine in (self.host, self.pipeline):
            denial = machine.output(f"check {PRODUCTION}", code=3)
            self.assertIn(f"{self.release[:8]}, can't pass", " ".join(denial.split()))
            self.assertNotIn("Untested", denial)
        self.assertIn("Untested", self.host.output(f"check {PRODUCTION} --why", code=3))

        after_deadline = self.host.run(f"check {PRODUCTION}", in_days(8), code=3)
        self.assertIn(f"{self.release[:8]}, was rejected", after_deadline["sentence"])

        request = "propose authorize-model fraud --scope environment=prod --artifact v2 --title Again --as cy"
        again = self.host.run(request)["proposal_id"]
        self.assertIn(f"{again[:8]}, is still open", self.host.run(f"check {PRODUCTION}", code=3)["sentence"])
        self.vote(again)
        self.decide("revoke-model fraud")
        self.assertNotIn("The vote to allow", self.host.run(f"check {PRODUCTION}", code=3)["sentence"])

    def test_the_status_names_the_files_that_a_wrapper_waits_with(self):
        with self.host.background(f"run {PRODUCTION} --resume -- true", stderr=subprocess.DEVNULL) as wrapper:
            alerts = wait_until(lambda: self.host.run("status --as ada")["attention"], "the alert", process=wrapper)
        self.assertIn(self.limits[-8:], str(alerts))

    def test_a_ballot_folds_no_warning_away(self):
        without_files = f"authorize-model fraud --scope environment=prod --replaces {self.running} --title Test --as cy"
        vote = self.host.run("propose", without_files)["proposal_id"]
        shown = self.page(f"/proposals/{vote}").partition("Earlier decisions")[0]
        self.assertRegex(shown, "(?s)stops at the deciding vote.*allows more")
