"""Keeps the records that the server does not take, and delivers them in the background and at exit."""

import os
import time
from pathlib import Path
from threading import RLock, Thread

from ._server import Unreachable
from ._spool import Refused, deliver_unless_busy, has_files, has_work, keep, log, send, spool_directory
from ._wakeup import Wakeup

INTERVAL = 5.0
"""Seconds between two attempts."""

EXIT_TIMEOUT = 10.0
"""The most seconds that delivery adds to a process's exit. What is left waits for the next process."""

_timers: dict[Path, Wakeup] = {}
"""The spools for which a thread of this process is running, and the event that wakes it."""

_swept: set[Path] = set()
"""The spools whose leases this process has looked at since it last added to them."""

# Reentrant, because a finalizer can record a stream at any point. No thread may be started under it: `start` waits for
# the new thread, which can run such a finalizer.
_lock = RLock()


def _reset_after_fork() -> None:
    """A child has none of its parent's threads."""
    global _lock
    _lock = RLock()
    _timers.clear()


os.register_at_fork(after_in_child=_reset_after_fork)


def send_or_keep(target: str, line: str, problem: Exception | None = None, queue: str = "waiting") -> str | None:
    """As `send`, but keeps the line on disk if that fails: at once, if the server is known to have a problem."""
    if problem is None:
        try:
            record_hash = send(target, line)
            deliver_meanwhile()
            return record_hash
        except (Unreachable, Refused) as error:
            problem = error

    try:
        _keep_for_later(target, line, queue)
    except OSError as error:
        raise OSError(error.errno, _lost(problem, error)) from error
    log.warning("A record was spooled to disk: %s", problem)
    return None


def send_or_keep_and_raise(target: str, line: str) -> str | None:
    """As `send`, but keeps the line on disk before it raises."""
    try:
        return send(target, line)
    except (Unreachable, Refused) as problem:
        try:
            _keep_for_later(target, line, "waiting")
        except OSError as error:
            raise type(problem)(_lost(problem, error)) from error
        raise type(problem)(f"{problem}; the record waits in {spool_directory()}") from problem


def _lost(problem: Exception, error: OSError) -> str:
    return f"{problem}; the record is lost, because it can't be saved either: {error}"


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
    if wake := deliver_later(queue):
        wake.set()


def deliver_later(queue: str = "waiting") -> Wakeup | None:
    """If anything waits, makes sure that a timer runs until it is delivered. Returns the event that wakes the timer."""
    if not has_files(queue):
        return None
    spool, new = spool_directory(), Wakeup()
    with _lock:
        wake = _timers.setdefault(spool, new)

    if wake is new:
        try:
            Thread(target=_run_timer, args=(spool, wake), name="althing-spool", daemon=True).start()
        except RuntimeError:  # The interpreter is shutting down.
            del _timers[spool]
            return None
    return wake


def deliver_before_leaving() -> None:
    """Makes a last attempt, if this process knows of waiting records."""
    spool = spool_directory()
    if spool not in _timers:
        return
    deadline = time.monotonic() + EXIT_TIMEOUT
    try:
        # The turn may be with this process's own timer, which ends with the process.
        while has_work() and time.monotonic() < deadline:
            deliver_unless_busy(deadline)
            time.sleep(0.01)
    except OSError as problem:
        log.warning("Records remain in %s for the next process: %s", spool, problem)


def _run_timer(spool: Path, wake: Wakeup) -> None:
    has_warned = False
    while True:
        wake.wait(INTERVAL)
        try:
            if spool_directory() == spool:  # Otherwise, the process has chosen another ledger.
                deliver_unless_busy()
        except OSError as problem:
            if not has_warned:
                log.warning("Records remain in the spool, and are retried every %g seconds: %s", INTERVAL, problem)
            has_warned = True

        # Under the lock, a record that is added now either is seen here or starts a new timer.
        with _lock:
            if spool_directory() != spool or not has_work():
                del _timers[spool]
                return
