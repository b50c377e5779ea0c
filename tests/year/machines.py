"""A group's three machines, which share one clock: the host, a second member's server and a laptop."""

import itertools
import json
import os
import select
import shutil
import ssl
import subprocess
import threading
import time
import urllib.request
from contextlib import suppress
from datetime import datetime, timezone
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any

from clock import Clock
from support import processes
from support.ports import free_port, is_listening
from support.program import ALTHING, ROOT, Runner, places
from support.waiting import TIMEOUT_SECONDS, wait_until

Json = dict[str, Any]

MINUTE = 60
HOUR = 60 * MINUTE
DAY = 24 * HOUR
WEEK = 7 * DAY

OPERATOR = "operator@clinic.example"


def iso(moment: float) -> str:
    return datetime.fromtimestamp(moment, timezone.utc).strftime("%Y-%m-%dT%H:%M:%SZ")


def moment_of(text: str) -> float:
    return datetime.fromisoformat(text[:19] + "+00:00").timestamp()


class Machine(Runner):
    def __init__(self, name: str, directory: Path, shared: dict[str, str]) -> None:
        directory.mkdir()
        # Nothing is inherited, so that no setting of the caller's can point a program at another server.
        super().__init__(env=shared | places(directory) | {"HOME": str(directory)}, cwd=directory.parent)
        self.name = name
        self.directory = directory
        self.keys = directory / "keys"
        self.url = ""
        self.options: list[str] = []
        self.server: subprocess.Popen[bytes] | None = None
        self.reader = ""
        """The token with which the checker reads the server."""

    def start(self, name: str, *arguments: str, env: dict[str, str] | None = None) -> subprocess.Popen[bytes]:
        with (self.directory / f"{name}.log").open("ab") as log:
            return subprocess.Popen(
                self.command(*arguments),
                env=env or self.env,
                cwd=self.cwd,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )

    def serve(self) -> bool:
        """Starts or restarts the server, and returns whether it came up."""
        self.stop_server()
        port = int(self.url.rpartition(":")[2])
        options = [f"--listen=127.0.0.1:{port}", "--access=tokens", "--grace=1", *self.options]
        server = self.server = self.start("server", "serve", *options)
        wait_until(lambda: is_listening(port) or server.poll() is not None, f"the server of {self.name}")
        return server.poll() is None

    def open(self) -> None:
        """Starts the server for the first time, and gives the checker access."""
        assert self.serve(), f"the server of {self.name} did not start; see {self.directory}"
        self.reader = self.run("token", "create", "checker", "--scope=read", "--scope=check")["secret"]

    def stop_server(self) -> None:
        if self.server:
            self.server.terminate()
            self.server.wait()

    def get(self, path: str) -> str:
        # The checker keeps the true time, by which a renewed certificate is not valid yet.
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
        handlers = urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context)
        request = urllib.request.Request(self.url + path, headers={"Authorization": f"Bearer {self.reader}"})
        with urllib.request.build_opener(*handlers).open(request, timeout=120) as response:
            return str(response.read().decode())

    def ask(self, path: str) -> Json:
        return dict(json.loads(self.get(path)))

    def vote(self, proposal: str, *ballot: str) -> None:
        """On a busy machine, a replica may give up on the host before it has fetched the proposal."""

        def attempt() -> subprocess.CompletedProcess[str] | None:
            result = self.attempt("vote", proposal, *ballot)
            return None if "[proposal.unknown]" in result.stderr else result

        processes.output(wait_until(attempt, f"{self.name} to hear of {proposal}", interval=1))

    def decline(self, *arguments: str) -> str:
        """Runs a command on a terminal, answers no if it asks, and returns what it showed."""
        keyboard, device = os.openpty()
        streams = dict.fromkeys(["stdin", "stdout", "stderr"], device)
        process = subprocess.Popen(self.command(*arguments), env=self.env, cwd=self.cwd, **streams)
        os.close(device)
        shown = b""
        # Reading fails once the command has exited.
        with suppress(OSError):
            while select.select([keyboard], [], [], TIMEOUT_SECONDS)[0]:
                shown += os.read(keyboard, 4096)
                if shown.rstrip().endswith(b"[y/N]"):
                    os.write(keyboard, b"n\n")
        os.close(keyboard)
        process.wait(TIMEOUT_SECONDS)
        return shown.decode().replace("\r", "")


class Webhook(HTTPServer):
    """Keeps every post."""

    def __init__(self) -> None:
        posts: list[Json] = []

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                posts.append(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
                self.send_response(204)
                self.end_headers()

            def log_message(self, format: str, *arguments: Any) -> None:
                pass

        super().__init__(("127.0.0.1", 0), Handler)
        self.posts = posts
        threading.Thread(target=self.serve_forever, daemon=True).start()


class Group:
    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.mailbox = directory / "mailbox"
        self.webhook = Webhook()
        self.certificate_end = 0.0
        self._clock = Clock(directory / "clock")
        self._offset = 0
        self._pipelines = itertools.count(1)
        self.environment = self._clock.install() | {
            "PATH": f"{ALTHING.parent}:{os.defpath}",
            "PYTHONPATH": str(ROOT / "crates/python"),
            "PYTHONPYCACHEPREFIX": str(directory / "bytecode"),
            "ALTHING_CA_FILE": str(directory / "ca.pem"),
            "NO_COLOR": "1",
        }
        self.host = Machine("clinic", directory / "clinic", self.environment)
        self.second = Machine("lab", directory / "lab", self.environment)
        self.laptop = Machine("chair", directory / "chair", self.environment)
        self.machines = [self.host, self.second, self.laptop]

    def now(self) -> float:
        return time.time() + self._offset

    def go_to(self, moment: float) -> None:
        self._offset = max(self._offset, int(moment - time.time()))
        self._clock.set(self._offset)
        # A host distrusts a clock that has jumped by a day, or just after a restart.
        self.host.output("host", "confirm-time")

    def log(self, text: str) -> None:
        with (self.directory / "year.log").open("a") as log:
            log.write(f"{iso(self.now())} {text}\n")

    def found(self, certificate_days: int) -> None:
        """Starts the host's server, and lets the other machines join it."""
        host = self.host
        others = [machine for machine in self.machines if machine is not host]
        host.url = f"https://127.0.0.1:{free_port()}"
        self._openssl("ca", 3650, "-addext", "keyUsage=keyCertSign")
        self.issue_certificate(certificate_days)
        for machine in self.machines:
            host.run("key", "new", machine.name)
        host.run("init", "--name=Hospitals", f"--url={host.url}", *(f"--founder={each.name}" for each in self.machines))
        for machine in others:
            for folder in (".", "machines"):
                (machine.keys / folder).mkdir(mode=0o700)
                for file in (host.keys / folder).glob(f"{machine.name}.*"):
                    shutil.move(file, machine.keys / folder)

        host.options += ["--tls-cert=server.pem", "--tls-key=server.key", "--sign-as=clinic"]
        host.open()
        for machine in others:
            machine.run("join", host.url)
        if self.second in others:
            self.second.url = f"http://127.0.0.1:{free_port()}"
            self.second.open()

    def subscribe(self) -> None:
        """Has the host's server send mail and posts, from its next start."""
        self.mailbox.mkdir()
        sendmail = self.directory / "sendmail"
        sendmail.write_text('#!/bin/sh\ncat >mail.$$ && mv mail.$$ "mailbox/$(date +%s%N).eml"\n')
        sendmail.chmod(0o700)
        self.host.options += [f"--mail={OPERATOR}", f"--sendmail={sendmail}"]
        self.host.options += [f"--webhook=http://127.0.0.1:{self.webhook.server_port}/", "--webhook-notices"]

    def restart_host(self) -> bool:
        """Returns whether the server came up."""
        if not self.host.serve():
            return False
        # The host would otherwise wait for the laptop, which is rarely online.
        self.host.output("host", "confirm-time")
        return True

    def issue_certificate(self, days: int) -> None:
        options = ["-CA", "ca.pem", "-CAkey", "ca.key", "-addext", "subjectAltName=IP:127.0.0.1"]
        self._openssl("server", days, *options, "-addext", "basicConstraints=CA:FALSE")
        self.certificate_end = self.now() + days * DAY

    def has_valid_certificate(self) -> bool:
        return self.now() < self.certificate_end

    def _openssl(self, name: str, days: int, *options: str) -> None:
        request = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
        request += ["-days", str(days), "-subj", f"/CN={name}", "-keyout", f"{name}.key", "-out", f"{name}.pem"]
        processes.run(*request, *options, env=self.environment, cwd=self.directory)

    def release(self, subject: str, *terms: str) -> str:
        """Proposes a version as a pipeline does, and returns the proposal's id."""
        host = self.host
        token = host.run("token", "create", f"pipeline-{next(self._pipelines)}", f"--propose={subject}")["secret"]
        pipeline = Runner(env=self.environment | {"ALTHING_URL": host.url, "ALTHING_TOKEN": token}, cwd=self.directory)
        command = ["--json", "propose", "authorize-model", subject, *terms, "--remote"]
        result = pipeline.attempt(*command)
        if "clock.jumped" in result.stdout:
            # Once its clock has jumped by a day, a server signs nothing until it is restarted.
            assert self.restart_host()
            result = pipeline.attempt(*command)
        return str(json.loads(processes.output(result))["proposal_id"])

    def wait_for_second(self) -> None:
        """Waits until the second member's server has everything that the host has now."""
        if not self.has_valid_certificate():
            return

        def entries(machine: Machine) -> int:
            return int(machine.ask("/v1/check?kind=model&subject=chat")["as_of_seq"])

        wanted = entries(self.host)
        wait_until(lambda: entries(self.second) >= wanted, "the second member to catch up", interval=0.2)

    def end(self) -> None:
        self.second.stop_server()
        self.host.stop_server()
        self.webhook.shutdown()
        self.webhook.server_close()
