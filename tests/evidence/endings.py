"""Plays the calls that end badly, at a time without faults, and then revokes their model."""

import hashlib
import json
import subprocess
import time
from pathlib import Path

import processes
from deployment import Deployment
from entrances import PYTHON
from facts import Content, Ending
from processes import SetupError, wait_for
from scenario import Lane
from workloads import PROGRAMS, Attempt, PipeWorkload, Rust, Workload

from group import WORKER, Group

ENDINGS: tuple[Ending, ...] = ("stream-timeout", "async-stream-timeout", "time-limit", "killed", "exit")
"""The exit comes last, because a later process would clean up after it."""


class Worker(PipeWorkload):
    """A Python process with a state directory of its own. Its calls end as `ENDINGS` says, in that order."""

    subject = WORKER
    is_watched = True

    def __init__(self, deployment: Deployment, member: str) -> None:
        super().__init__(deployment, Lane("python", member))
        self.entrance = "python-worker"

    def _start(self) -> subprocess.Popen[bytes]:
        settings: dict[str, str | None] = {**self.deployment.client_settings(self.lane.member, self.lane.member)}
        settings["ALTHING_STATE"] = str(self.installation.directory / "worker-state")
        command = [*PYTHON, str(PROGRAMS / "worker.py"), WORKER]
        return self.installation.start(self.entrance, command, settings, is_piped=True)

    def _attempt(self, name: str, version: int) -> Attempt:
        ending = ENDINGS[len(self.calls)]
        arguments = json.dumps({"request": name, "case": [1, 2, 3]})
        if ending in ("killed", "exit"):
            wait_for("the earlier leases to end", lambda: not self._has_lease())
        seen = self._exchange(f"{name} {ending}")
        if not seen:
            raise SetupError(f"{name} has crashed")
        content = Content(hashlib.sha256(arguments.encode()).hexdigest(), tuple(seen.get("chunks", ())))
        if "began" not in seen:
            return Attempt("nothing", content=content, ending=ending)

        if ending in ("killed", "exit"):
            wait_for(f"{name} to take a lease", self._has_lease, 0.3)
        ended = time.monotonic()
        if ending == "killed":
            self._kill()
        elif ending == "exit":
            self.close()
        if ending != "exit":
            wait_for(f"the record of {name}", self.deliver, 0.3)
        return Attempt("yes", seen["began"], ended, content=content, ending=ending)

    def _has_lease(self) -> bool:
        return any(lease["subject"] == WORKER for lease in self.installation.must("leases")["leases"])

    def _kill(self) -> None:
        assert self._process
        processes.kill([self._process.pid])
        self.close()

    def deliver(self) -> bool:
        return self._exchange("deliver").get("waiting") == 0


class UndatedRust(Rust):
    """A Rust service whose predictions have neither an answer nor a time."""

    subject = WORKER

    def __init__(self, deployment: Deployment, member: str, program: Path) -> None:
        super().__init__(deployment, Lane("rust", member), program)
        self.entrance = "rust-undated"

    def _attempt(self, name: str, version: int) -> Attempt:
        self.names_by_digest[hashlib.sha256(name.encode()).hexdigest()] = name
        if not self._exchange(f"add {name} done east").get("added"):
            raise SetupError(f"{name} was not added")
        self._batch.append(name)
        now = time.monotonic()
        return Attempt("nothing", now, now)


def play_endings(deployment: Deployment, group: Group, member: str, recording_service: Path) -> list[Workload]:
    rust = UndatedRust(deployment, member, recording_service)
    rust.call(version=1)
    worker = Worker(deployment, member)
    for _ in ENDINGS:
        worker.call(version=1)

    group.revoke(deployment.plan.members[:2], WORKER)
    group.wait_until_known(deployment.plan.members)
    wait_for("the undated prediction to be written", rust.deliver, 0.5)
    rust.close()
    deployment.history += [*rust.calls.values(), *worker.calls.values()]
    return [rust, worker]
