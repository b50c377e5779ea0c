"""The work that a group runs. Whether it ran is known from the workers' own logs, never from Althing."""

import hashlib
import subprocess
import sys
from abc import ABC, abstractmethod
from dataclasses import dataclass
from pathlib import Path

from machines import WEEK, Group, Json, Machine
from processes import is_alive
from support import processes
from support.program import ALTHING
from support.waiting import wait_until

TOLERANCE = 20
"""Seconds for which a wrapper runs without an answer. It has to outlast a restart of the server on a busy machine."""

PYTHON_CALLER = """
import sys, althing_ledger

kind, subject, log, *pairs = sys.argv[1:]
context = dict(pair.split("=") for pair in pairs)

def work():
    with open(log, "a") as file:
        file.write("ran\\n")

if kind == "model":
    althing_ledger.audited(subject, **context)(work)()
else:
    with althing_ledger.allowed(subject, **context):
        work()
"""


def version(subject: str, number: int) -> str:
    return hashlib.sha256(f"{subject} {number}".encode()).hexdigest()


@dataclass
class Token:
    name: str
    file: Path
    id: str = ""
    end: float = float("inf")

    def store(self, created: Json, end: float = float("inf")) -> None:
        draft = self.file.with_suffix(".new")
        draft.touch(mode=0o600)
        draft.write_text(created["secret"])
        draft.replace(self.file)
        self.id = created["id"]
        self.end = end


class Work(ABC):
    def __init__(self, group: Group, machine: Machine, subject: str, token: Token | None = None, name: str = ""):
        self.group = group
        self.machine = machine
        """The installation that decides for this work, and so has to warn."""
        self.subject = subject
        self.name = name or subject
        """Tells it apart from the machine's other work with this subject."""
        self.token = token
        self.kind = "model"
        self.context = ""
        self.files = ""
        """The digest of the version that it runs, if its grants name files."""
        self.log = machine.directory / f"{self.name}.work"
        self.log.touch()

    def __str__(self) -> str:
        return f"{self.name} at {self.machine.name}"

    @abstractmethod
    def runs(self) -> bool:
        """Gives the work its turn, and returns whether it ran."""

    def is_due(self) -> bool:
        return True

    def options(self) -> list[str]:
        return [f"--context={self.context}"] * bool(self.context) + [f"--artifact={self.files}"] * bool(self.files)

    def pairs(self) -> list[str]:
        return [self.context] * bool(self.context) + [f"artifact={self.files}"] * bool(self.files)

    def query(self) -> str:
        return f"kind={self.kind}&subject={self.subject}" + "".join(f"&context={pair}" for pair in self.pairs())

    def grant(self) -> str | None:
        """The grant that allows this work now."""
        answer = self.group.host.ask(f"/v1/check?{self.query()}")
        return str(answer["grant"]) if answer["allowed"] else None

    def obstacle(self) -> tuple[str, float] | None:
        """What keeps a client from asking the host, and since when."""
        if self.token and self.token.end <= self.group.now():
            return "token", self.token.end
        if self.token and not self.group.has_valid_certificate():
            return "certificate", self.group.certificate_end
        return None

    def _environment(self) -> dict[str, str]:
        if not self.token:
            return dict(self.machine.env)
        state = self.group.directory / f"{self.name}-state"
        return self.group.environment | {"ALTHING_URL": self.machine.url, "ALTHING_STATE": str(state)}


class Wrapper(Work):
    """A model server under `althing run`. Each start adds its process id to the log."""

    resumes = False
    _process: subprocess.Popen[bytes] | None = None

    def runs(self) -> bool:
        pids = self.log.read_text().split()
        return bool(pids) and is_alive(int(pids[-1]))

    def has_exited(self) -> bool:
        return not self._process or self._process.poll() is not None

    def start(self) -> None:
        """Starts the model, unless its wrapper is waiting to do that."""
        if self.has_exited():
            options = [*self.options(), "--grace=1", *["--resume"] * self.resumes]
            if self.token:
                options += [f"--token-file={self.token.file}", f"--tolerance={TOLERANCE}"]
            model = ["env", "-u", "LD_PRELOAD", "sh", "-c", 'echo $$ >>"$0"; exec sleep 86400', str(self.log)]
            command = ["run", self.subject, *options, "--", *model]
            self._process = self.machine.start(self.name, *command, env=self._environment())
        wait_until(self.runs, f"{self} to start", process=self._process)

    def stop(self) -> None:
        if self._process:
            self._process.terminate()
            self._process.wait()

    def deploy(self, files: str) -> None:
        self.stop()
        self.files = files
        self.start()


class Job(Work):
    """Work that starts afresh at each turn, and then adds a line to its log."""

    @abstractmethod
    def _command(self) -> list[str]: ...

    def runs(self) -> bool:
        before = self.log.stat().st_size
        environment = self._environment()
        if self.token:
            environment["ALTHING_TOKEN"] = self.token.file.read_text()
        result = processes.attempt(*self._command(), env=environment, cwd=self.group.directory)
        self.log.with_suffix(".log").write_text(result.stdout + result.stderr)
        return self.log.stat().st_size > before

    def _after(self, *check: str) -> list[str]:
        # Dash exits without letting libfaketime remove its shared memory.
        return ["bash", "-c", '"$@" && echo ran >>"$0"', str(self.log), *check]


class NightlyJob(Job):
    def _command(self) -> list[str]:
        return [str(ALTHING), "run", self.subject, *self.options(), "--", *self._after("true")]


class MonthlyJob(NightlyJob):
    """Has its turn every four weeks. Once it has been refused, its owner tries again at each step."""

    _due = 0.0

    def is_due(self) -> bool:
        return self.group.now() >= self._due

    def runs(self) -> bool:
        has_run = super().runs()
        if has_run:
            self._due = (self._due or self.group.now()) + 4 * WEEK
        return has_run


class PythonCaller(Job):
    def _command(self) -> list[str]:
        return [sys.executable, "-S", "-c", PYTHON_CALLER, self.kind, self.subject, str(self.log), *self.pairs()]


class GatedService(Job):
    def _command(self) -> list[str]:
        assert self.token
        header = f"X-Althing-Token: {self.token.file.read_text()}"
        url = f"{self.machine.url}/v1/gate?{self.query()}"
        return self._after("curl", "--fail", "--silent", "--cacert", "ca.pem", "--header", header, url)


class BareCheck(Job):
    """A script that leaves no trace at its installation."""

    def _command(self) -> list[str]:
        return self._after(str(ALTHING), "check", self.subject, *self.options())
