"""Keeps the records that the server does not take, and delivers them in the background and at exit."""

from __future__ import annotations

import _thread
import queue as queue_module
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import TypeAlias

from ._interruptions import reraise_if_callers
from ._per_process import PerProcess
from ._server import Spooled, Unreachable, address, has_timed_out
from ._spool import Refused, deliver_unless_busy, has_files, has_work, keep, log, send, spool_directory
from ._worker import is_worker

INTERVAL = 5.0
"""Seconds between two attempts."""

MIN_INTERVAL = 0.05
"""The least seconds between two attempts. Every call asks for one while another process works through a backlog."""

MAX_PAUSE = 1.0
PAUSE_FACTOR = 50
"""How many times its own CPU time passes after an attempt, up to `MAX_PAUSE`. Each tests every reservation."""

EXIT_TIMEOUT = 10.0
"""The most seconds that delivery adds to a process's exit. What is left waits for the next process."""

Wakeups: TypeAlias = "queue_module.SimpleQueue[None]"

_timers: PerProcess[dict[Path, Wakeups]] = PerProcess(dict)
"""The spools for which a thread of this process is running, and the queue that wakes it."""

_swept: set[Path] = set()
"""The spools whose leases this process has looked at since it last added to them."""


@contextmanager
def _sending(target: str, line: str, queue: str) -> Iterator[None]:
    """Surrounds the first attempt to send a line. If the caller's own exception interrupts it, the line is kept.

    The worker makes no attempt just after a timeout, because each would hold up all the jobs behind it. Nor does a
    caller then wait for the end of its lease, on top of its check and its record.
    """
    if (is_worker() or queue == "leases") and has_timed_out(INTERVAL):
        raise Unreachable(f"{address()} does not answer: an earlier request timed out")
    try:
        yield
    except (Unreachable, Refused):
        raise
    except BaseException:
        with suppress(OSError):
            _keep_for_later(target, line, queue)
        raise


def send_or_keep(
    target: str,
    line: str,
    problem: Exception | None = None,
    queue: str = "waiting",
    raising: tuple[type[Exception], ...] = (),
) -> str | None:
    """As `send`, but keeps the line on disk if that fails: at once, if the server is known to have a problem.

    After keeping it, raises `Spooled` if the problem is one of `raising`.
    """
    if problem is None:
        try:
            with _sending(target, line, queue):
                record_hash = send(target, line)
            deliver_meanwhile()
            return record_hash
        except (Unreachable, Refused) as error:
            problem = error

    try:
        _keep_for_later(target, line, queue)
    except OSError as error:
        reraise_if_callers(error)
        raise OSError(f"{problem}; the record is lost, because it can't be saved either: {error}") from error
    if isinstance(problem, raising):
        raise Spooled(f"{problem}; the record waits in {spool_directory()}") from problem
    log.warning("A record was spooled to disk: %s", problem)
    return None


def _keep_for_later(target: str, line: str, queue: str) -> None:
    keep(target, line, queue)
    _swept.clear()
    deliver_later(queue)


def deliver_leases_once() -> None:
    """Sends the ends of leases that an outage or a dead process has left."""
    if (spool := spool_directory()) not in _swept:
        _swept.add(spool)
        deliver_meanwhile("leases")


def deliver_meanwhile(queue: str = "waiting") -> None:
    """Starts sending what waits, without waiting for the result."""
    wake = deliver_later(queue)
    if wake is not None and wake.empty():
        wake.put(None)


def deliver_later(queue: str = "waiting") -> Wakeups | None:
    """If anything waits, makes sure that a timer runs until it is delivered. Returns the queue that wakes the timer."""
    if not has_files(queue) or sys.is_finalizing():  # A new thread would then never run.
        return None
    spool, timers = spool_directory(), _timers.get()
    new: Wakeups = queue_module.SimpleQueue()  # Through the module, which gevent may have patched by now.
    wake = timers.setdefault(spool, new)
    if wake is new:
        try:
            # An interrupt within `Thread.start` would leave the spool with a timer that never runs.
            _thread.start_new_thread(_run_timer, (timers, spool, wake))
        except RuntimeError:  # The interpreter is shutting down.
            del timers[spool]
            return None
    return wake


def deliver_before_leaving() -> None:
    """Makes a last attempt, if this process knows of waiting records."""
    spool = spool_directory()
    if spool not in _timers.get():
        return
    deadline = time.monotonic() + EXIT_TIMEOUT
    try:
        # The turn may be with this process's own timer, which ends with the process.
        while has_work() and time.monotonic() < deadline:
            deliver_unless_busy(deadline)
            time.sleep(0.01)
    except OSError as problem:
        log.warning("Records remain in %s for the next process: %s", spool, problem)


def _run_timer(timers: dict[Path, Wakeups], spool: Path, wake: Wakeups) -> None:
    has_warned = False
    while True:
        with suppress(queue_module.Empty):
            wake.get(timeout=INTERVAL)
        started = time.thread_time()
        try:
            if spool_directory() == spool:  # Otherwise, the process has chosen another ledger.
                deliver_unless_busy()
        except OSError as problem:
            if not has_warned:
                log.warning("Records remain in the spool, and are retried every %g seconds: %s", INTERVAL, problem)
            has_warned = True
        # Before the timer can end, or the next call would start another at once.
        time.sleep(min(MAX_PAUSE, max(MIN_INTERVAL, PAUSE_FACTOR * (time.thread_time() - started))))

        if not _is_needed(spool):
            del timers[spool]
            # A record that is added now either is seen here or starts a new timer.
            if not _is_needed(spool) or timers.setdefault(spool, wake) is not wake:
                return


def _is_needed(spool: Path) -> bool:
    return spool_directory() == spool and has_work()
