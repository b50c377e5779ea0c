"""A group with real servers and real work, and the oracle that says when that work is denied."""

import os
import shutil
import subprocess
import tempfile
import urllib.request
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from datetime import datetime, timedelta, timezone
from pathlib import Path

from support.clock import libfaketime
from support.ports import free_port, wait_for_port
from support.program import Runner, places
from support.waiting import wait_until

TODAY = datetime.now(timezone.utc).date()
# Every grant ends at the start of one of these days.
SOON = TODAY + timedelta(days=10)
LATE = TODAY + timedelta(days=90)

PROXY_SECRET = os.urandom(32).hex()


@dataclass(frozen=True)
class Work:
    subject: str
    environment: str
    files: str | None = None

    def arguments(self):
        arguments = [self.subject, f"--context=environment={self.environment}"]
        if self.files:
            arguments.append(f"--artifact={self.files}")
        return arguments


@dataclass(frozen=True)
class Grant:
    id: str
    kind: str
    subject: str
    environments: list[str]
    files: str | None
    is_scheduled: bool


class Installation(Runner):
    def __init__(self, directory):
        directory.mkdir(parents=True, exist_ok=True)
        # Nothing is inherited, so that no setting of the caller's can point the program at another server.
        super().__init__(env=places(directory) | {"HOME": str(directory), "PATH": os.defpath}, cwd=directory.parent)
        self.directory = directory


class Oracle(Installation):
    """A copy of the host, in which votes can pass and time can go by."""

    def allows(self, work, *options):
        result = self.attempt("check", *work.arguments(), *options)
        assert result.returncode in (0, 3), result.stderr
        return result.returncode == 0

    def stop_day(self, work):
        for day in SOON, LATE:
            if not self.allows(work, f"--now={day}T00:00:01Z"):
                return day
        raise AssertionError(f"{work} outlasts every grant")


class Site(Installation):
    """A member's server, and the work that runs beside it."""

    def __init__(self, member, directory, cleanup):
        super().__init__(directory / member)
        self.member = member
        self.cleanup = cleanup
        self.port = free_port()
        self.url = f"http://127.0.0.1:{self.port}"
        self.server = None
        self.running = {}
        self.ended = set()

    def launch(self, *arguments, env=None):
        log = self.cleanup.enter_context((self.directory / "log").open("a"))
        runner = Runner(env=self.env | (env or {}), cwd=self.cwd)
        process = self.cleanup.enter_context(runner.background(*arguments, stdout=log, stderr=subprocess.STDOUT))
        # A wrapper needs the chance to end its command.
        self.cleanup.callback(process.wait)
        self.cleanup.callback(process.terminate)
        return process

    def serve(self, *options, minutes_ahead=0):
        """Starts the server, in the place of one that is running."""
        self.stop_serving()
        secret = self.directory / "proxy-secret"
        secret.write_text(PROXY_SECRET)
        login = [f"--proxy-secret-file={secret}", f"--proxy-allow=user:{self.member}@example.org=read,sign"]
        clock = {}
        if minutes_ahead:
            clock = {"LD_PRELOAD": str(libfaketime()), "FAKETIME": f"+{minutes_ahead}m", "DONT_FAKE_MONOTONIC": "1"}
        listen = f"--listen=127.0.0.1:{self.port}"
        self.server = self.launch("serve", listen, "--grace=1", "--sign-as", self.member, *login, *options, env=clock)
        wait_for_port(self.port, process=self.server)

    def stop_serving(self):
        if self.server:
            self.server.terminate()
            self.server.wait()

    def start(self, work):
        self.running[work] = self.launch("run", *work.arguments(), "--", "sleep", "3600")
        wait_until(self.has_a_lease_for_each_process, f"the lease of {work}", process=self.running[work])

    def end(self, work):
        process = self.running.pop(work)
        process.terminate()
        process.wait()
        self.ended.add(work)
        wait_until(self.has_a_lease_for_each_process, f"the end of {work}")

    def has_a_lease_for_each_process(self):
        return len(self.run("leases")["leases"]) == len(self.running)

    def digest(self, files):
        """As pages abbreviate it."""
        return self.output("artifact", files)[:8]

    def page(self, path):
        headers = {
            "Accept": "text/html",
            "X-Althing-Proxy-Secret": PROXY_SECRET,
            "X-Forwarded-Email": f"{self.member}@example.org",
        }
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(urllib.request.Request(self.url + path, headers=headers)) as response:
            return response.read().decode()

    def screen(self, *arguments):
        """All that a command prints, with its lines joined."""
        result = self.attempt(*arguments)
        assert result.returncode == 0, result.stderr
        return " ".join(f"{result.stdout} {result.stderr}".split())


class Group(ExitStack):
    """The lab hosts, and the clinic may join. The chair proposes everything, so that either one's vote decides."""

    def __init__(self):
        super().__init__()
        self.directory = Path(self.enter_context(tempfile.TemporaryDirectory()))
        self.host = Site("lab", self.directory, self)
        self.sites = [self.host]
        self.grants = []

    def found(self, *options):
        for version in "v1", "v2", "v3", "v4":
            (self.directory / version).mkdir()
            (self.directory / version / "weights").write_text(version)
        members = ["lab", "clinic", "chair"]
        for member in members:
            self.host.run("key", "new", member)
        self.host.run("init", "--name=Hospitals", f"--url={self.host.url}", *(f"--founder={it}" for it in members))
        self.host.serve(*options)

    def join_clinic(self, serves=True):
        clinic = Site("clinic", self.directory, self)
        for folder in "keys", "keys/machines":
            (clinic.directory / folder).mkdir(mode=0o700)
            for file in (self.host.directory / folder).glob("clinic.*"):
                shutil.move(file, clinic.directory / folder)
        clinic.run("join", self.host.url)
        if serves:
            clinic.serve()
        self.sites.append(clinic)
        return clinic

    def laptop(self, site):
        """Another machine with a member's keys."""
        laptop = Site(site.member, self.directory / f"{site.member}-laptop", self)
        laptop.cwd = self.directory
        shutil.copytree(site.directory / "keys", laptop.directory / "keys")
        laptop.run("join", self.host.url)
        return laptop

    def propose(self, *action):
        return self.host.run("propose", *action, "--title=A vote", "--approve", "--as=chair")["proposal_id"]

    def grant(self, subject, environments, until, *, kind="model", files=None, begins=None, parent=None, replaces=None):
        action = terms(kind, subject, environments, until, files, parent, replaces)
        if begins:
            action.append(f"--not-before={begins}")
        grant = Grant(self.propose(*action), kind, subject, environments, files, is_scheduled=begins is not None)
        self.host.run("vote", grant.id, "approve", "--as=lab")
        if replaces:
            self.grants.remove(replaces)
        self.grants.append(grant)
        return grant

    @contextmanager
    def open_vote(self, action):
        vote = self.propose(*action)
        for site in self.sites:
            wait_until(lambda site=site: vote in site.page("/proposals"), f"{site.member} to hear of the vote")
        yield vote
        # This fails if the oracle's ballot has reached the real ledger.
        self.host.run("withdraw", vote, "--as=chair")

    @contextmanager
    def oracle(self, passed=None):
        with tempfile.TemporaryDirectory(dir=self.directory) as directory:
            oracle = Oracle(Path(directory))
            shutil.copytree(self.host.directory / "keys", oracle.directory / "keys")
            live_files = shutil.ignore_patterns("leases", "*.tmp")
            shutil.copytree(self.host.directory / "ledger", oracle.directory / "ledger", ignore=live_files)
            if passed:
                oracle.run("vote", passed, "approve", "--as=lab")
                assert oracle.run("proposal", "show", passed)["status"] == "passed"
            yield oracle


def terms(kind, subject, environments, until, files=None, parent=None, replaces=None):
    """The arguments of `althing propose` for a grant."""
    action = ["delegation", subject, f"--parent={parent.id}"] if parent else [f"authorize-{kind}", subject]
    action += [f"--scope=environment={environment}" for environment in environments]
    action.append(f"--expires={until}")
    if files:
        action.append(f"--artifact={files}")
    if replaces:
        action.append(f"--replaces={replaces.id}")
    return action
