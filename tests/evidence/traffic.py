"""Keeps every workload of a seed calling and delivering, each in threads of its own."""

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, nullcontext
from functools import partial
from pathlib import Path

from deployment import Deployment
from facts import Call, Process
from processes import wait_for
from scenario import Lane, Scenario
from workloads import Http, Log, Mcp, Python, Run, Rust, Workload

from group import Group


def _workload(deployment: Deployment, lane: Lane, recording_service: Path) -> Workload:
    match lane.kind:
        case "mcp" | "mcp-url":
            return Mcp(deployment, lane)
        case "python" | "python-slow" | "python-raise":
            return Python(deployment, lane)
        case "http":
            return Http(deployment, lane)
        case "rust":
            return Rust(deployment, lane, recording_service)
        case "run":
            return Run(deployment, lane)
        case "log":
            return Log(deployment, lane)


class Traffic:
    def __init__(self, scenario: Scenario, deployment: Deployment, group: Group, recording_service: Path) -> None:
        self._group = group
        self.workloads = [_workload(deployment, lane, recording_service) for lane in scenario.lanes]
        self._ending = threading.Event()
        self._threads: list[threading.Thread] = []
        self._errors: list[Exception] = []

    def start(self) -> None:
        for workload in self.workloads:
            self._repeat(partial(self._call, workload), workload.pause_between_calls)
            # The Python package delivers by itself.
            if not isinstance(workload, Python):
                self._repeat(partial(self._deliver, workload), workload.pause_between_deliveries)
        wait_for("every workload to run a call", lambda: self._have_run(self.workloads, since=0))

    def _have_run(self, workloads: list[Workload], since: float) -> bool:
        self._raise_errors()
        return all(any(call.began and call.at > since for call in list(each.calls.values())) for each in workloads)

    def _repeat(self, step: Callable[[], None], pause: Callable[[], float]) -> None:
        def loop() -> None:
            try:
                step()
                while not self._ending.wait(pause()):
                    step()
            except Exception as error:
                self._errors.append(error)

        thread = threading.Thread(target=loop, daemon=True)
        thread.start()
        self._threads.append(thread)

    def _call(self, workload: Workload) -> None:
        # Some calls stay with the previous version, which only a member that missed the release still allows.
        version = self._group.version
        if version > 1 and not workload.is_rushed and workload.random.random() < 0.3:
            version -= 1
        # A service that only writes a log waits neither for an import nor for a restore.
        with nullcontext() if isinstance(workload, Log) else workload.busy:
            workload.call(version)

    def _deliver(self, workload: Workload) -> None:
        with workload.busy:
            workload.deliver()

    @contextmanager
    def without_directory(self, member: str) -> Iterator[None]:
        """Within the block, no workload has the member's ledger directory open."""
        with ExitStack() as stack:
            for workload in self.workloads:
                if workload.lane.member == member and workload.uses_directory:
                    stack.enter_context(workload.busy)
                    workload.deliver()
                    workload.close()
            yield

    @contextmanager
    def rush(self, member: str, subject: str) -> Iterator[None]:
        """Within the block, the member's workloads that record each call at once make one after the other."""
        own = [each for each in self.workloads if each.lane.member == member and each.subject == subject]
        rushed = [each for each in own if each.can_rush]
        since = time.monotonic()
        for workload in rushed:
            workload.is_rushed = True
        wait_for("the rush to begin", lambda: self._have_run(rushed, since), 0.01)
        yield
        for workload in rushed:
            workload.is_rushed = False

    def end(self) -> None:
        """No further call or delivery begins."""
        self._ending.set()

    def finish(self) -> None:
        """Lets the last calls end, and has every record delivered."""
        self.end()
        for thread in self._threads:
            thread.join()
        self._raise_errors()
        for workload in self.workloads:
            wait_for(f"{workload.lane} to deliver its records", workload.deliver, 0.5)
            workload.close()

    def _raise_errors(self) -> None:
        if self._errors:
            raise self._errors[0]

    def calls(self) -> list[Call]:
        return [call for workload in self.workloads for call in list(workload.calls.values())]

    def processes(self) -> list[Process]:
        return [process for each in self.workloads if isinstance(each, Run) for process in list(each.processes)]
