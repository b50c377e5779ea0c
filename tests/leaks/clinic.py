"""A group of one with its server, and the places in which a secret could turn up."""

import json
import os
import re
import subprocess
import tarfile
import threading
from collections import defaultdict
from contextlib import ExitStack
from html import unescape
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any
from urllib.error import HTTPError
from urllib.request import ProxyHandler, Request, build_opener

from support import processes
from support.ports import free_port, wait_for_port
from support.program import ALTHING, places
from support.waiting import wait_until

# The threat model's names for the places.
RECORDS = "the records' files"
OTHER_FILES = "the installation's other files"
BACKUPS = "backups"
COPY = "the auditor's copy"
SEARCH = "`records find` and `export`"
RECEIPTS = "earlier receipts"
REPORTS = "the status, pages, routes and reports"
METRICS = "metrics"
LOGS = "logs and messages"
MAIL = "mail and webhook posts"
PROCESSES = "the process list"
RUN_COMMAND = "the environment of `althing run`'s command"
MCP_SERVER = "the environment of an MCP server"

# These answer only when something happens.
WAITING_ROUTES = ("/v1/events", "/v1/peers/news")


class Clinic:
    def __init__(self, home: Path, cleanup: ExitStack) -> None:
        self.home = home
        self.cleanup = cleanup
        self.installation = home / "installation"
        self.seen: dict[str, list[str]] = defaultdict(list)
        self.port = free_port()
        self.url = f"http://127.0.0.1:{self.port}"
        # Nothing is inherited, so that every command has its defaults.
        self.env = places(self.installation) | {"HOME": str(self.installation), "PATH": os.defpath}

        self.run("key", "new", "ada")
        self.run("init", "--name", "Clinic", "--founder", "ada")
        self.approve("authorize-model", "triage")
        self.approve("authorize-agent", "booker", "--scope", "tool=book")
        self.token: str = self.json("token", "create", "service", "--scope=read", "--scope=record")["secret"]
        self.client_env = {name: value for name, value in self.env.items() if name != "ALTHING_LEDGER"}
        self.client_env |= {"ALTHING_URL": self.url, "ALTHING_TOKEN": self.token}

    def execute(
        self, *command: object, env: dict[str, str], stdin: str | None = None, place: str = LOGS
    ) -> subprocess.CompletedProcess[str]:
        """Returns the finished process. Its standard output counts as `place`."""
        result = processes.attempt(*command, input=stdin, env=env, cwd=self.home)
        self.seen[place].append(result.stdout)
        self.seen[LOGS].append(result.stderr)
        return result

    def run(self, *arguments: object, stdin: str | None = None, place: str = LOGS) -> str:
        return str(processes.output(self.execute(ALTHING, *arguments, env=self.env, stdin=stdin, place=place)))

    def json(self, *arguments: object) -> Any:
        """For the test's own questions, whose answers are not searched."""
        return json.loads(processes.run(ALTHING, "--json", *arguments, env=self.env))

    def records(self) -> list[dict[str, Any]]:
        return [json.loads(line) for line in processes.run(ALTHING, "records", "find", env=self.env).splitlines()]

    def approve(self, *proposal: str) -> None:
        self.run("propose", *proposal, "--title", "Approve it", "--approve")

    def start(self, *arguments: object, env: dict[str, str], **streams: Any) -> subprocess.Popen[str]:
        log = self.cleanup.enter_context((self.home / "log").open("a"))
        streams = {"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log} | streams
        command = [str(word) for word in (ALTHING, *arguments)]
        process = self.cleanup.enter_context(subprocess.Popen(command, env=env, cwd=self.home, text=True, **streams))
        self.cleanup.callback(process.terminate)
        return process

    def serve(self, webhook_path: str) -> None:
        posts = self.seen[MAIL]

        class Webhook(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                posts.append(self.rfile.read(int(self.headers["Content-Length"])).decode())
                self.send_response_only(204)
                self.end_headers()

        webhook = self.cleanup.enter_context(HTTPServer(("127.0.0.1", 0), Webhook))
        threading.Thread(target=webhook.serve_forever).start()
        self.cleanup.callback(webhook.shutdown)
        sendmail = self.home / "sendmail"
        sendmail.write_text("#!/bin/sh\ncat > draft.$$ && mv draft.$$ mail.$$\n")
        sendmail.chmod(0o700)

        url = f"http://127.0.0.1:{webhook.server_port}/{webhook_path}"
        options = [f"--listen=127.0.0.1:{self.port}", "--mail=board@example.org", f"--sendmail={sendmail}"]
        # A program that lacks the variable has only the option.
        if "ALTHING_WEBHOOK_URL" not in self.run("serve", "--help"):
            options.append(f"--webhook={url}")
        server = self.start("serve", *options, "--webhook-notices", env=self.env | {"ALTHING_WEBHOOK_URL": url})
        wait_for_port(self.port, process=server)

    def request(self, target: str, body: str | None = None, content_type: str = "") -> tuple[int, str]:
        headers = {"Authorization": f"Bearer {self.token}", "X-Althing-Token": self.token}
        if body is not None:
            headers["Content-Type"] = content_type
        request = Request(self.url + target, body.encode() if body else None, headers)
        try:
            with build_opener(ProxyHandler({})).open(request, timeout=processes.TIMEOUT_SECONDS) as response:
                return response.status, response.read().decode(errors="replace")
        except HTTPError as error:
            with error:
                return error.code, error.read().decode(errors="replace")

    def post(self, target: str, body: str, content_type: str) -> None:
        status, text = self.request(target, body, content_type)
        assert status == 200, f"{target}: {status} {text}"
        self.seen[LOGS].append(text)

    def list_processes(self) -> None:
        self.seen[PROCESSES].append(processes.run("ps", "-A", "-ww", "-o", "args"))

    def make_receipts(self) -> None:
        self.run("records", "anchor")
        for record in self.records():
            if "judgement" in record:
                file = self.home / f"receipt-{record['record']}.json"
                self.run("receipt", "create", "--record", record["record"], "--out", file)
                self.run("receipt", "show", file, place=RECEIPTS)

    def collect(self) -> None:
        """Reads every place that has not been read along the way."""
        self._collect_mail()
        self._crawl()
        self.run("records", "anchor")
        for command in ["status"], ["status", "--json"], ["log"], ["records", "verify"]:
            self.run(*command, place=REPORTS)
        self.run("report", "--since=2025-01-01", "--out=-", place=REPORTS)
        for command in ["find"], ["export"], ["export", "--format", "csv"]:
            self.run("records", *command, place=SEARCH)

        copy = self.home / "copy"
        self.run("export", "--records", copy)
        self.seen[COPY] += [text_of(file) for file in copy.rglob("*")]
        self.run("records", "export", "--ledger", copy, place=COPY)
        self.run("backup", "backup.tar.gz")
        with tarfile.open(self.home / "backup.tar.gz") as archive:
            files = filter(None, map(archive.extractfile, archive))
            self.seen[BACKUPS] += [file.read().decode(errors="replace") for file in files]

        for file in self.installation.rglob("*"):
            is_record = file.is_relative_to(self.installation / "ledger/records")
            self.seen[RECORDS if is_record else OTHER_FILES].append(text_of(file))
        self.seen[LOGS].append(text_of(self.home / "log"))

    def _collect_mail(self) -> None:
        self.approve("authorize-model", "newcomer")
        wait_until(lambda: any("newcomer" in post for post in self.seen[MAIL]), "a post to the webhook")
        wait_until(lambda: any("newcomer" in text_of(file) for file in self.home.glob("mail.*")), "a mail")
        # Quoted-printable would split a secret at the end of a line.
        self.seen[MAIL] += [text_of(file).replace("=\n", "") for file in self.home.glob("mail.*")]

    def _crawl(self) -> None:
        """Requests every route without a parameter in its path, and every page that links lead to."""
        routes = json.loads(self.request("/openapi.json")[1])["paths"]
        waiting = ["/", *(path for path, methods in routes.items() if "get" in methods and "{" not in path)]
        visited = set(WAITING_ROUTES)
        answered = set()
        while waiting:
            target = waiting.pop()
            if target in visited:
                continue
            visited.add(target)
            status, text = self.request(target)
            if status == 200:
                answered.add(target)
            self.seen[METRICS if target == "/metrics" else REPORTS].append(text)
            # Queries only filter and sort what a page has without them, and their combinations have no end.
            waiting += map(unescape, re.findall(r'href="(/[^"#?]*)', text))
        assert {"/", "/metrics", "/v1/status", "/uses.csv", "/report"} <= answered, answered


def text_of(file: Path) -> str:
    try:
        return file.read_text(errors="replace") if file.is_file() else ""
    except FileNotFoundError:  # The server replaces its files.
        return ""
