"""Leases for the plain calls and `with` blocks that outlast a moment. A quick call only enters a table and leaves it.

The server allows for this delay: after a yes to this package, it waits a second before it confirms a stop.
"""

from __future__ import annotations

import math
import time
import weakref
from contextlib import suppress

from ._leases import Hold, send_new_leases
from ._per_process import PerProcess
from ._question import Question
from ._worker import hand_over, run_routine

SLOW = 0.25
"""The seconds after which a call takes a lease."""

LATE = 0.75
"""A lease that is taken later than this may reach the server after it has confirmed a stop."""

SENDING_TIMEOUT = 0.5
"""The most seconds that a call waits for its lease to be sent."""

_blocking: set[str] = set()
"""The subjects whose last call kept the worker from running, as by holding the GIL. The next sends its lease first."""


class _Watchlist:
    """The running calls that have no lease yet. Removing a slow call takes its lease, so this needs no lock."""

    def __init__(self) -> None:
        # The references are weak, so that a call drops out if an interruption has kept it from ending.
        self._started: dict[weakref.ref[RunningCall], float] = {}
        self._last_started = -math.inf
        self._is_worker_due = False

    def add(self, call: RunningCall, started: float) -> None:
        self._started[weakref.ref(call)] = started
        self._last_started = started
        if not self._is_worker_due:
            run_routine(self._lease_slow_calls)

    def remove(self, call: RunningCall) -> bool:
        return self._started.pop(weakref.ref(call), None) is not None

    def _lease_slow_calls(self) -> float | None:
        self._is_worker_due = False  # Before the table is read, so that a new call is seen or wakes the worker.
        now = time.monotonic()
        # The worker also returns for a call that has ended, so that a busy service doesn't wake it for every call.
        starts = [self._last_started]
        for reference, started in self._started.copy().items():
            if now < started + SLOW:
                starts.append(started)
            elif self._started.pop(reference, None) is not None and (call := reference()):
                call.take_lease()

        waits = [started + SLOW - now for started in starts if now < started + SLOW]
        self._is_worker_due = bool(waits)
        return min(waits, default=None)


_watchlists = PerProcess(_Watchlist)


class RunningCall:
    """A call from its yes to its end. Nothing can cut it, so its lease has no term."""

    def __init__(self, question: Question) -> None:
        self.seconds = 0.0
        """How long the call took, once it has ended."""
        self._question = question
        self._watchlist = _watchlists.get()
        self._started = time.monotonic()
        self._holds: list[Hold] = []  # At most one. Of two threads, only one can pop it.
        self._has_ended = False
        self._is_lease_owed = False

    def begin(self) -> None:
        if self._has_ended:
            return
        self._started = time.monotonic()
        if self._question.subject not in _blocking:
            self._watchlist.add(self, self._started)
            return
        self.take_lease()
        hand_over(send_new_leases).wait(SENDING_TIMEOUT)
        self._started = time.monotonic()  # The wait must not make a quick call look slow.

    def take_lease(self) -> None:
        age = time.monotonic() - self._started
        if age > LATE:
            _blocking.add(self._question.subject)
        self._holds.append(Hold(self._question, "python", math.inf, age))
        if self._has_ended:  # The code that ended the call may have found nothing to release.
            self._release_hold()

    def end(self) -> None:
        """Notes that the model's work is over. It takes no lock and does no I/O, and a release has to follow."""
        self._has_ended = True
        was_unleased = self._watchlist.remove(self)
        self.seconds = time.monotonic() - self._started
        if self.seconds >= SLOW:
            self._is_lease_owed = was_unleased
        else:
            _blocking.discard(self._question.subject)

    def abandon(self) -> None:
        """Ends a call that will not start after all. `begin` may still be running, or yet to run, in another thread."""
        self._has_ended = True
        self._watchlist.remove(self)
        self.release_later()

    def release(self) -> None:
        if self._is_lease_owed:  # Even a lease that has already ended corrects a confirmation.
            self._is_lease_owed = False
            self.take_lease()
        self._release_hold()

    def release_later(self) -> None:
        """Has the worker release it, but only after sending the lease of any stream that the call has returned."""
        if self._holds or self._is_lease_owed:
            hand_over(send_new_leases)
            hand_over(self.release)

    def _release_hold(self) -> None:
        with suppress(IndexError):
            self._holds.pop().release()
