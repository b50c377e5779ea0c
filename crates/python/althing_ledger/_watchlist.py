"""Has the worker act on the calls that outlast a moment. A quick call only enters a table and leaves it."""

from __future__ import annotations

import math
import time
import weakref
from typing import Protocol

from ._per_process import PerProcess
from ._worker import run_routine

SLOW = 0.25
"""The seconds after which a call takes a lease, and reserves its record."""


class Watched(Protocol):
    def become_slow(self) -> None: ...


class Watchlist:
    """What is not slow yet. Only the thread that removes an entry acts on it, so this needs no lock."""

    def __init__(self) -> None:
        # The references are weak, so that a call drops out if an interruption has kept it from ending.
        self._started: dict[weakref.ref[Watched], float] = {}
        self._last_started = -math.inf
        self._is_worker_due = False

    def add(self, watched: Watched, started: float) -> None:
        self._started[weakref.ref(watched)] = started
        self._last_started = started
        if not self._is_worker_due:
            run_routine(self._notify_slow)

    def remove(self, watched: Watched) -> bool:
        return self._started.pop(weakref.ref(watched), None) is not None

    def clear(self) -> None:
        self._started.clear()

    def _notify_slow(self) -> float | None:
        self._is_worker_due = False  # Before the table is read, so that a new call is seen or wakes the worker.
        now = time.monotonic()
        # The worker also returns for a call that has ended, so that a busy service doesn't wake it for every call.
        starts = [self._last_started]
        for reference, started in self._started.copy().items():
            if now < started + SLOW:
                starts.append(started)
            elif self._started.pop(reference, None) is not None and (watched := reference()):
                watched.become_slow()

        waits = [started + SLOW - now for started in starts if now < started + SLOW]
        self._is_worker_due = bool(waits)
        return min(waits, default=None)


watchlists = PerProcess(Watchlist)
