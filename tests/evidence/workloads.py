"""A workload for each entrance. Each notes for itself when a call ran and what it was told."""

import hashlib
import json
import math
import subprocess
import threading
import time
from abc import ABC, abstractmethod
from dataclasses import dataclass, replace
from pathlib import Path
from random import Random
from typing import Any

import processes
from client import request
from deployment import Deployment
from entrances import PYTHON
from facts import Call, Content, Ending, Process, Told
from installation import parse
from oracle import HANG
from processes import SetupError
from scenario import Lane
from times import wall_time
from wrapped import WrappedModel

from group import AGENT, MODEL, tool

PROGRAMS = Path(__file__).parent / "programs"

SLOW = 2.5
"""The seconds that a slow call takes. It can outlast the margin around a stop, but `althing mcp` still waits for it."""


@dataclass(frozen=True)
class Attempt:
    told: Told
    began: float | None = None
    ended: float | None = None
    stored_by: float = math.inf
    content: Content | None = None
    ending: Ending = "usual"


class Workload(ABC):
    subject = MODEL
    is_watched = False
    uses_directory = False
    """Whether it opens its machine's ledger directory, and so has to pause for a restore."""
    can_rush = False
    """Whether it can make and record many calls in a second."""
    pause = 0.4
    """The mean of the seconds between calls."""
    batch = 1.5
    """The mean of the seconds for which it holds its records back, so that decisions pass in between."""

    def __init__(self, deployment: Deployment, lane: Lane) -> None:
        self.deployment = deployment
        self.lane = lane
        self.installation = deployment[lane.member]
        self.random = Random(f"{deployment.plan.seed} {lane}")
        self.entrance: str = lane.kind
        self.calls: dict[str, Call] = {}
        self.names_by_digest: dict[str, str] = {}
        """For the calls whose records have no request id, but only the hash of their arguments."""
        self.is_rushed = False
        self.busy = threading.Lock()
        """Held during a call or a delivery."""

    def pause_between_calls(self) -> float:
        return 0 if self.is_rushed else self.random.uniform(0.5, 1.5) * self.pause

    def pause_between_deliveries(self) -> float:
        return self.random.uniform(0.5, 1.5) * self.batch

    def call(self, version: int) -> None:
        name = f"{self.entrance}.{self.lane.member}.{len(self.calls)}"
        at = time.monotonic()
        attempt = self._attempt(name, version)
        self.calls[name] = Call(
            at,
            name,
            self.entrance,
            self.lane.member,
            self.subject,
            version,
            attempt.told,
            attempt.began,
            attempt.ended,
            attempt.stored_by,
            self.is_watched,
            attempt.content,
            attempt.ending,
        )

    @abstractmethod
    def _attempt(self, name: str, version: int) -> Attempt: ...

    def deliver(self) -> bool:
        """Tries to record the calls that it has held back, and returns whether none is left."""
        return True

    def close(self) -> None:  # noqa: B027
        """Ends its lasting process, if it has one. The next call starts another."""

    def _mark_stored(self, names: list[str]) -> None:
        for name in names:
            self.calls[name] = replace(self.calls[name], stored_by=time.monotonic())


class PipeWorkload(Workload):
    """A lasting process that answers each line with a line of JSON."""

    _process: subprocess.Popen[bytes] | None = None

    @abstractmethod
    def _start(self) -> subprocess.Popen[bytes]: ...

    def _exchange(self, line: str) -> dict[str, Any]:
        """The reply is empty if the process has ended."""
        if self._process is None or self._process.poll() is not None:
            self._process = self._start()
        reply = processes.exchange(self._process, line, HANG)
        if reply is None:
            raise SetupError(f"{self.lane} hung at `{line}`")
        return parse(reply)

    def close(self) -> None:
        if self._process is not None:
            self._process.communicate(timeout=HANG)
            self._process = None


class Mcp(PipeWorkload):
    subject = AGENT
    is_watched = True
    can_rush = True

    def __init__(self, deployment: Deployment, lane: Lane) -> None:
        super().__init__(deployment, lane)
        self.uses_directory = lane.kind == "mcp"
        self._notes = self.installation.directory / f"{lane.kind}.notes"
        self._notes.mkdir()

    def _start(self) -> subprocess.Popen[bytes]:
        settings: dict[str, str | None] = {}
        if not self.uses_directory:
            # The public address leads through the proxy, which can keep a yes on its way while a stop passes.
            member = self.lane.member
            settings["ALTHING_URL"] = self.deployment.url(member)
            settings["ALTHING_TOKEN"] = self.deployment.tokens[member]
            settings["ALTHING_LEDGER"] = None
        server = [*PYTHON, str(PROGRAMS / "tool_server.py"), str(self._notes)]
        command = [self.installation.althing, "mcp", AGENT, "--", *server]
        return self.installation.start(self.lane.kind, command, settings, is_piped=True)

    def _attempt(self, name: str, version: int) -> Attempt:
        seconds = SLOW if not self.is_rushed and self.random.random() < 0.05 else 0
        arguments = {"call": name, "milliseconds": int(seconds * 1000)}
        digest = hashlib.sha256(json.dumps(arguments, separators=(",", ":")).encode()).hexdigest()
        self.names_by_digest[digest] = name

        call = {"name": tool(version), "arguments": arguments}
        message = {"jsonrpc": "2.0", "id": name, "method": "tools/call", "params": call}
        self._exchange(json.dumps(message, separators=(",", ":")))
        notes = self._notes / name
        if not notes.exists():
            return Attempt("nothing")

        # A cancelled call is answered while its tool still works.
        processes.wait_for(f"{name} to end", lambda: notes.read_text().count("\n") == 2 or not self._is_running())
        times = [float(line) for line in notes.read_text().split()]
        return Attempt("yes", times[0], times[-1], stored_by=times[0])

    def _is_running(self) -> bool:
        return self._process is not None and self._process.poll() is None


class Python(PipeWorkload):
    is_watched = True

    def __init__(self, deployment: Deployment, lane: Lane) -> None:
        super().__init__(deployment, lane)
        self.can_rush = lane.kind != "python-slow"

    def _start(self) -> subprocess.Popen[bytes]:
        on_failure = "raise" if self.lane.kind == "python-raise" else "wait"
        command = [*PYTHON, str(PROGRAMS / "service.py"), MODEL, on_failure]
        settings: dict[str, str | None] = {**self.deployment.client_settings(self.lane.member, self.lane.member)}
        return self.installation.start(self.lane.kind, command, settings, is_piped=True)

    def _attempt(self, name: str, version: int) -> Attempt:
        seconds = SLOW if self.lane.kind == "python-slow" else self.random.choice((0, 0, 0.1))
        seen = self._exchange(f"{name} {version} {0 if self.is_rushed else seconds}")
        if not seen:
            raise SetupError(f"{self.lane} has crashed")
        if "began" not in seen:
            return Attempt("no")

        is_stored = seen.get("is_stored", False)
        return Attempt("yes", seen["began"], seen["ended"], time.monotonic() if is_stored else math.inf)

    def deliver(self) -> bool:
        return self._exchange("deliver").get("waiting") == 0


class Rust(PipeWorkload):
    """A service with a `Node`, which writes its predictions in batches."""

    uses_directory = True

    def __init__(self, deployment: Deployment, lane: Lane, program: Path) -> None:
        super().__init__(deployment, lane)
        self._program = program
        self._batch: list[str] = []

    def _start(self) -> subprocess.Popen[bytes]:
        installation = self.installation
        command = [str(self._program), str(installation.ledger), "rust-state", str(installation.keys), self.subject]
        self._batch = []
        return installation.start("rust", command, is_piped=True)

    def _attempt(self, name: str, version: int) -> Attempt:
        timed = self.random.choice(("", " timed"))
        reply = self._exchange(f"ask {name} {version}{timed}")
        if not reply.get("allowed"):
            return Attempt("no")
        self._batch.append(name)
        now = time.monotonic()
        return Attempt("yes", now, now)

    def deliver(self) -> bool:
        if self._batch and "written" in self._exchange("write"):
            self._mark_stored(self._batch)
            self._batch = []
        return not self._batch


class Http(Workload):
    """A client without a library, which posts its rows in batches, and repeats a batch until the server takes it."""

    def __init__(self, deployment: Deployment, lane: Lane) -> None:
        super().__init__(deployment, lane)
        self._rows: list[dict[str, Any]] = []

    def _attempt(self, name: str, version: int) -> Attempt:
        path = f"/v1/check?kind=model&subject={MODEL}&context=version={version}"
        answer = parse(request(self.deployment, self.lane.member, path) or "")
        if answer.get("allowed") is not True:
            return Attempt("no")

        now = time.monotonic()
        self._rows.append(
            {
                "request_id": name,
                "model_version": str(version),
                "timestamp": self.random.choice((answer["at"], wall_time(now))),
                "althing_answer": {key: answer[key] for key in ("as_of_seq", "at", "grant", "overridden")},
            }
        )
        return Attempt("yes", now, now)

    def deliver(self) -> bool:
        path = f"/v1/records/prediction?subject={MODEL}&drop=althing_answer"
        if self._rows and request(self.deployment, self.lane.member, path, _json_lines(self._rows)) is not None:
            self._mark_stored([row["request_id"] for row in self._rows])
            self._rows = []
        return not self._rows


class Log(Workload):
    """A service that never asks, and whose growing log `althing record` imports."""

    uses_directory = True
    pause = 0.25
    batch = 2.5

    def __init__(self, deployment: Deployment, lane: Lane) -> None:
        super().__init__(deployment, lane)
        self._rows: list[dict[str, Any]] = []
        self._written = 0
        self._imported = 0

    def _attempt(self, name: str, version: int) -> Attempt:
        now = time.monotonic()
        self._rows.append({"request_id": name, "model_version": str(version), "timestamp": wall_time(now)})
        return Attempt("nothing", now, now)

    def deliver(self) -> bool:
        """May run during a call, so it takes only the rows of those that are over."""
        rows = self._rows[: len(self.calls)]
        if len(rows) == self._imported:
            return True
        with (self.installation.directory / "calls.jsonl").open("a") as log:
            log.write(_json_lines(rows[self._written :]))
        self._written = len(rows)

        # In the wait after a restore, a file is refused unless it counts as live input.
        lenient = self.random.choice(([], ["--lenient"]))
        if self.installation.run("record", "prediction", "calls.jsonl", f"--subject={MODEL}", *lenient).code != 0:
            return False
        self._mark_stored([row["request_id"] for row in rows[self._imported :]])
        self._imported = len(rows)
        return True


class Run(Workload):
    """`althing run` around a model that ignores SIGTERM, so that it outlives a stop by its grace."""

    is_watched = True
    uses_directory = True

    def __init__(self, deployment: Deployment, lane: Lane) -> None:
        super().__init__(deployment, lane)
        self.processes: list[Process] = []

    def _attempt(self, name: str, version: int) -> Attempt:
        options = [f"--context=version={version}", "--grace=2"]
        model = WrappedModel(self.installation, name, MODEL, version, options, ignores_sigterm=True)
        # Even a refusal takes this long, because the record of a start can be told from another only by its time.
        time.sleep(self.random.uniform(1, SLOW))
        model.end()

        process = model.process()
        self.processes.append(process)
        if process.began is None:
            return Attempt("nothing")
        return Attempt("yes", process.began, process.seen, stored_by=process.over_by)


def _json_lines(rows: list[dict[str, Any]]) -> str:
    return "".join(f"{json.dumps(row)}\n" for row in rows)
