"""The one thread that records early ends, and takes and renews leases.

An early end is a `__del__`, a `close`, a `GeneratorExit` or a cancellation. The garbage collector can cause one in any
thread and at any point, even while that thread holds a lock that recording needs. So an early end only hands a job
over, which takes no shared lock and does no I/O. Every wait for a job is bounded, which turns a deadlock into a delay.

`_thread` and `queue` are used through their modules, because gevent may patch them after this file is imported.
"""

import _thread
import asyncio
import logging
import os
import queue
import sys
import time
from collections import deque
from collections.abc import Callable
from contextlib import suppress

from ._per_process import PerProcess
from ._server import Spooled

log = logging.getLogger("althing_ledger")

CLOSE_TIMEOUT = 5.0
"""The most seconds that closing a stream waits for its record."""

BRIEF_TIMEOUT = 0.25
"""The most seconds that a finalizer or a cancellation waits for its record."""

Routine = Callable[[], float | None]
"""Does what is due, and returns the seconds until more is due, or `None` if nothing is planned."""


def log_failure(headline: str, error: BaseException) -> None:
    """Logs an error that may reach no caller. If it only says that a record has to wait, that is a warning."""
    for candidate in (error, error.__cause__):
        if isinstance(candidate, Spooled):
            log.warning("A record was spooled to disk: %s", candidate)
            return
    log.error("%s: %s", headline, error)


class Job:
    """Work that has been handed over. Its failure is always logged, because its caller may have stopped waiting."""

    def __init__(self, work: Callable[[], object], request: str | None) -> None:
        self.request = request
        self.handed_over_at = time.monotonic()
        self._work = work
        self._error: Exception | None = None
        self._unfinished = _thread.allocate_lock()
        self._unfinished.acquire()

    def run(self) -> None:
        try:
            self._work()
        except Exception as error:
            self._error = error
            log_failure("A call that ended early was not recorded", error)
        finally:
            self._unfinished.release()

    def wait(self, seconds: float) -> None:
        """The time counts from the oldest unfinished job, so that many finalizers wait no longer than one."""
        with suppress(IndexError):
            oldest = _workers.get().jobs[0]
            self.wait_until(oldest.handed_over_at + seconds)

    def wait_until(self, deadline: float) -> None:
        if is_worker() or sys.is_finalizing():  # The job can't run meanwhile.
            return
        with suppress(AssertionError):  # gevent refuses to wait in its event loop, where a finalizer can run too.
            if self._unfinished.acquire(timeout=max(0, deadline - time.monotonic())):
                self._unfinished.release()

    async def wait_async(self, cause: BaseException | None) -> None:
        """Waits for as long as the exception that ended the call allows."""
        if isinstance(cause, GeneratorExit):  # A coroutine that is being closed must not be suspended.
            return
        seconds = BRIEF_TIMEOUT if isinstance(cause, asyncio.CancelledError) else CLOSE_TIMEOUT
        deadline = time.monotonic() + seconds
        pause = 0.001
        while self._unfinished.locked() and time.monotonic() < deadline:
            await asyncio.sleep(pause)
            pause = min(2 * pause, 0.05)

    def raise_if_failed(self) -> None:
        if self._error:
            raise self._error


class _Worker:
    def __init__(self) -> None:
        self.ident: int | None = None
        self.routines: set[Routine] = set()
        self.jobs: deque[Job] = deque()
        """The unfinished jobs, of which the first may be running."""
        self._wakeups: queue.SimpleQueue[None] = queue.SimpleQueue()  # Unlike an `Event`, this is reentrant.
        self._pid = os.getpid()
        self._only_thread = _thread.allocate_lock()

    def start(self) -> bool:
        """Returns false if there is no thread, as at a limit on threads or in an exit handler of Python 3.12."""
        if self.ident is None:
            try:
                # `Thread.start` would take locks, and wait for the new thread.
                _thread.start_new_thread(self._run, ())
            except RuntimeError:
                return False
        return True

    def wake(self) -> None:
        if self._wakeups.empty():
            self._wakeups.put(None)

    def _run(self) -> None:
        if not self._only_thread.acquire(False):
            return
        self.ident = _thread.get_ident()
        while os.getpid() == self._pid:  # Under gevent, this is a greenlet, which a fork copies.
            waits = [_run_routine(routine) for routine in self.routines.copy()]
            timeout = min((seconds for seconds in waits if seconds is not None), default=None)
            if self.jobs:
                self.jobs[0].run()
                self.jobs.popleft()
            else:
                with suppress(queue.Empty):
                    self._wakeups.get(timeout=timeout)


def _run_routine(routine: Routine) -> float | None:
    try:
        return routine()
    except Exception:  # The jobs and the later renewals still need this thread.
        log.exception("The leases were not renewed")
        return 1.0


_workers = PerProcess(_Worker)


def is_early_end(error: BaseException | None) -> bool:
    return isinstance(error, (GeneratorExit, asyncio.CancelledError))


def hand_over(work: Callable[[], object], request: str | None = None) -> Job:
    """Queues work for the worker, or does it now if no thread can run. `request` names the call that it records."""
    job = Job(work, request)
    worker = _workers.get()
    if not sys.is_finalizing() and worker.start():
        worker.jobs.append(job)
        worker.wake()
    else:
        job.run()
    return job


def run_routine(routine: Routine) -> None:
    """Has the worker run a routine now, whenever it is due, and between any two jobs, so that no backlog delays it."""
    worker = _workers.get()
    worker.routines.add(routine)
    worker.start()
    worker.wake()


def is_worker() -> bool:
    return _workers.get().ident == _thread.get_ident()


def is_recording(request: str) -> bool:
    """Whether a record of this request has been handed over, and is not yet sent or spooled."""
    return any(job.request == request for job in _workers.get().jobs.copy())


def wait_for_jobs(seconds: float) -> None:
    with suppress(IndexError):
        _workers.get().jobs[-1].wait_until(time.monotonic() + seconds)
