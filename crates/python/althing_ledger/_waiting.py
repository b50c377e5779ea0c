"""Repeats the check of a new call while the server gives no decision, so that a restart of the server fails no call.

The time counts from the process's first failed check. In a long outage, calls would otherwise pile up.
"""

import asyncio
import time
from collections.abc import Callable
from typing import TypeVar

from ._pool import in_thread
from ._server import Rejected, Unreachable, address
from ._spool import log

R = TypeVar("R")

WAIT = 10.0
"""Seconds after the first failed check until calls no longer wait."""

FIRST_PAUSE = 0.05
MAX_PAUSE = 0.5

_failing_since: dict[str, float] = {}
"""The time of the first failed check, for the servers that have decided none since."""


class WouldBlock(Exception):
    """A call has to wait for the server, but not in this thread."""


def note_decision() -> None:
    _failing_since.pop(address(), None)


def note_failure(problem: Unreachable) -> None:
    now = time.monotonic()
    if _failing_since.setdefault(address(), now) == now:
        log.warning("No call starts until the server answers: %s", problem)


class _Wait:
    """One call's wait. Its end is fixed at its first failure, so other calls' answers can't prolong it."""

    def __init__(self) -> None:
        self._deadline: float | None = None
        self._pause = FIRST_PAUSE
        self._attempt_due = time.monotonic()

    def pause_after(self, problem: Unreachable) -> float | None:
        """The seconds until the next attempt, or `None` if there is none."""
        now = time.monotonic()
        if self._deadline is None:
            self._deadline = _failing_since.get(address(), now) + WAIT
        # A busy process may learn of a failure seconds later, so only an attempt from the deadline on is the last.
        if isinstance(problem, Rejected) or self._attempt_due >= self._deadline:
            return None
        self._attempt_due = min(now + self._pause, max(now, self._deadline))
        self._pause = min(2 * self._pause, MAX_PAUSE)
        return self._attempt_due - now


def until_decided(check: Callable[[], R]) -> R:
    wait = _Wait()
    while True:
        try:
            return check()
        except Unreachable as problem:
            if (pause := wait.pause_after(problem)) is None:
                raise
        time.sleep(pause)


async def until_decided_async(check: Callable[[], R]) -> R:
    """It pauses on the event loop, so a waiting call holds no thread, and a cancellation ends the attempts."""
    wait = _Wait()
    while True:
        try:
            return await in_thread(check)
        except Unreachable as problem:
            if (pause := wait.pause_after(problem)) is None:
                raise
        await asyncio.sleep(pause)


def without_blocking(check: Callable[[], R]) -> R:
    """Raises `WouldBlock` where `until_decided` would have to wait."""
    if address() in _failing_since:
        raise WouldBlock
    try:
        return check()
    except Rejected:
        raise
    except Unreachable as problem:
        raise WouldBlock from problem
