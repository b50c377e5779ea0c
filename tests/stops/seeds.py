"""Runs each seed in a process of its own, several at once, and leaves nothing running or lying around."""

import multiprocessing
import os
import resource
import shutil
import signal
import sys
import tempfile
import time
import traceback
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from multiprocessing.connection import Connection, wait
from pathlib import Path
from typing import Generic, TypeVar

import processes
from database import make_template
from deployment import Deployment
from history import History, timeline
from installation import Programs

from plan import Plan

P = TypeVar("P", bound=Plan)
V = TypeVar("V")


@dataclass(frozen=True)
class Checker(Generic[P, V]):
    """What a checker does with a plan. The checker in tests/evidence has its own plans and violations."""

    play: Callable[[P, Deployment, Path], None]
    """Builds the deployment, with that template for databases, and fills its history."""
    judge: Callable[[P, History, bool], dict[V, str | None]]
    """Takes whether the plan was carried out. Returns each violation, with the exception that covers it, if any."""


@dataclass(frozen=True)
class Outcome(Generic[P, V]):
    plan: P
    violations: list[V]
    """Those that no exception covers."""
    exceptions: set[str]
    """The text of each exception that the seed needed."""
    setup_failure: str | None
    wall_seconds: float = 0
    cpu_seconds: float = 0

    @property
    def has_passed(self) -> bool:
        return not self.violations and self.setup_failure is None

    def __str__(self) -> str:
        result = "passed" if self.has_passed else "FAILED" if self.violations else "SET-UP FAILED"
        cost = f"{self.wall_seconds:.0f} s, CPU {self.cpu_seconds:.1f} s"
        lines = [f"seed {self.plan.seed} {result} ({cost}): {self.plan}"]
        lines += [f"    {problem}" for problem in [*self.violations, self.setup_failure] if problem]
        return "\n".join(lines)


@dataclass(frozen=True)
class Settings:
    programs: Programs
    results: Path
    """Where a failing seed keeps its timeline and logs."""
    jobs: int
    keeps_all: bool


def run_seeds(checker: Checker[P, V], plans: Iterable[P], settings: Settings) -> Iterator[Outcome[P, V]]:
    """Takes the next plan only when there is room for it, so that `plans` can end at a deadline."""
    running: dict[Connection, tuple[P, multiprocessing.process.BaseProcess]] = {}
    context = multiprocessing.get_context("fork")

    def finished() -> Iterator[Outcome[P, V]]:
        ready = wait(list(running))
        for pipe in [pipe for pipe in running if pipe in ready]:
            plan, process = running.pop(pipe)
            try:
                outcome = pipe.recv()
            except EOFError:
                outcome = Outcome(plan, [], set(), "the seed's process died")
            process.join()
            yield outcome

    with _scratch() as scratch:
        template = scratch / "template"
        for plan in plans:
            if any(machine.store == "database" for machine in plan.machines) and not template.exists():
                make_template(template)
            receiver, sender = context.Pipe(duplex=False)
            process = context.Process(target=_work, args=(checker, plan, settings, template, sender))
            process.start()
            sender.close()
            running[receiver] = plan, process
            if len(running) >= settings.jobs:
                yield from finished()
        while running:
            yield from finished()


def _exit_on_signals() -> None:
    def leave(number: int, _: object) -> None:
        _ignore_signals()
        sys.exit(128 + number)

    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, leave)


def _ignore_signals() -> None:
    """A second Ctrl-C must not interrupt the cleaning up."""
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.SIG_IGN)


@contextmanager
def _scratch() -> Iterator[Path]:
    processes.adopt_orphans()
    _exit_on_signals()
    with tempfile.TemporaryDirectory(prefix="stops-") as name:
        os.chmod(name, 0o711)  # PostgreSQL may run as another user.
        try:
            yield Path(name).resolve()
        finally:
            for worker in multiprocessing.active_children():
                worker.terminate()
                worker.join(10)
            processes.end_descendants()


def _work(checker: Checker[P, V], plan: P, settings: Settings, template: Path, pipe: Connection) -> None:
    processes.adopt_orphans()
    processes.terminate_with_parent()
    began = time.monotonic()
    directory = Path(tempfile.mkdtemp(prefix=f"{plan.seed}-", dir=template.parent))
    directory.chmod(0o711)
    logs = directory / "logs"
    logs.mkdir()

    history: History = []
    deployment = Deployment(plan, settings.programs, directory, logs, history)
    try:
        setup_failure = _attempt(partial(checker.play, plan, deployment, template), logs)
    finally:
        _ignore_signals()
        deployment.end()
        if sys.exc_info()[0]:
            # Interrupted. The probes' threads would otherwise start further commands.
            os._exit(1)

    exceptions = checker.judge(plan, history, setup_failure is None)
    usage = [resource.getrusage(who) for who in (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN)]
    outcome = Outcome(
        plan,
        violations=[violation for violation, exception in exceptions.items() if exception is None],
        exceptions={exception for exception in exceptions.values() if exception},
        setup_failure=setup_failure,
        wall_seconds=time.monotonic() - began,
        cpu_seconds=sum(each.ru_utime + each.ru_stime for each in usage),
    )

    if settings.keeps_all or not outcome.has_passed:
        (logs / "timeline.txt").write_text(f"{outcome}\n\n{timeline(history)}")
        kept = settings.results / f"seed-{plan.seed}"
        shutil.rmtree(kept, ignore_errors=True)
        shutil.copytree(logs, kept)
    shutil.rmtree(directory)
    pipe.send(outcome)
    os._exit(0)


def _attempt(play: Callable[[], None], logs: Path) -> str | None:
    """Returns why the plan could not be carried out, if it could not."""
    try:
        play()
    except Exception as error:
        (logs / "checker.log").write_text(traceback.format_exc())
        return f"{type(error).__name__}: {error}"
    return None
