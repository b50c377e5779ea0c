"""Three organizations, each with its own directory, server, mailbox and webhook."""

import os
import re
import tempfile
from contextlib import ExitStack
from pathlib import Path

from receivers import DOMAIN, Monitoring, Postfix, Receiver, get, start
from support.clock import libfaketime
from support.ports import free_port, wait_for_port
from support.program import Runner, places
from support.waiting import wait_until

NAMES = ["university", "clinic", "lab"]


class Organization(Runner):
    def __init__(self, name, group, clock):
        self.directory = group.directory / name
        self.directory.mkdir()
        # Nothing is inherited, so that no setting of the caller's can point the program at another server.
        env = places(self.directory) | {"HOME": str(self.directory), "PATH": os.defpath}
        super().__init__(env=env | clock, cwd=group.directory)
        self.name = name
        self.group = group
        self.port = free_port()
        self.url = f"http://127.0.0.1:{self.port}"
        self.webhook = Receiver(group)

    def serve(self):
        command = self.command(
            "serve",
            f"--listen=127.0.0.1:{self.port}",
            f"--url={self.url}",
            "--grace=1",
            f"--mail={self.name}@{DOMAIN}",
            f"--smtp=smtp://127.0.0.1:{self.group.postfix.port}",
            f"--webhook=http://{self.webhook.address}/",
            "--webhook-notices",
        )
        self.server = start(self.group, self.directory / "log", *command, env=self.env)
        wait_for_port(self.port, process=self.server)
        self.token = self.run("token", "create", "prometheus", "--scope=read")["secret"]

    def stop_serving(self):
        self.server.terminate()
        self.server.wait()

    def monitor(self):
        self.monitoring = Monitoring(self.directory / "monitoring", self.group, f"127.0.0.1:{self.port}", self.token)

    def get(self, path):
        return get(self.url + path, Authorization=f"Bearer {self.token}")

    def waiting_stops(self):
        return re.findall(r"^althing_stop_waiting\{(.*)\} 1$", self.get("/metrics"), re.MULTILINE)

    def mails(self):
        return self.group.postfix.mails(self.name)

    def notices(self):
        return [post for post in self.webhook.posts if post.body["type"].startswith("notice.")]


class Group(ExitStack):
    """The university hosts. The group has approved the model `triage`."""

    def __init__(self):
        super().__init__()
        self.directory = Path(self.enter_context(tempfile.TemporaryDirectory()))
        # Postfix's daemons give up root, and still have to reach their folders.
        self.directory.chmod(0o755)

    def found(self, has_own_clock=False):
        self.postfix = Postfix(self.directory / "postfix", self, NAMES)
        clock = {}
        if has_own_clock:
            self.set_clock(minutes_ahead=0)
            clock = {
                "LD_PRELOAD": str(libfaketime()),
                "FAKETIME_TIMESTAMP_FILE": str(self.directory / "clock"),
                "FAKETIME_NO_CACHE": "1",
                "DONT_FAKE_MONOTONIC": "1",
            }
        self.members = [Organization(name, self, clock) for name in NAMES]
        host, *others = self.members

        for member in self.members:
            member.run("key", "new", member.name)
            (self.directory / f"{member.name}.json").write_text(member.output("key", "show", member.name))
        founders = [f"--founder={name}.json" for name in NAMES]
        host.run("init", "--name=Hospitals", f"--url={host.url}", "--out=founding.json", *founders)
        for member in others:
            member.output("founding", "sign", "founding.json")
        host.run("init", "--from=founding.json")
        host.serve()
        for member in others:
            member.run("join", host.url)
            member.serve()

        host.run("propose", "authorize-model", "triage", "--title=Triage 1.2", "--approve")
        others[0].run("vote", "triage", "approve")
        for member in others:
            wait_until(lambda member=member: member.attempt("check", "triage").returncode == 0, "the approval")
        return self.members

    def set_clock(self, minutes_ahead):
        """Shifts the clock of every Althing process, including those that are running."""
        file = self.directory / "clock.new"
        file.write_text(f"+{minutes_ahead}m\n")
        file.replace(self.directory / "clock")
