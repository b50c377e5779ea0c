"""Leases for the plain calls and `with` blocks that outlast a moment.

The server allows for this delay: after a yes to this package, it waits a second before it confirms a stop.
"""

from __future__ import annotations

import math
import os
import time
from contextlib import suppress

from . import _watchlist
from ._call_records import CallRecord, unsent_records
from ._leases import TOLERANCE, Hold, end_leases_without_a_term, send_new_leases
from ._question import Question
from ._worker import hand_over

LATE = 0.75
"""A lease that is taken later than this may reach the server after it has confirmed a stop."""

SENDING_TIMEOUT = 0.5
"""The most seconds that a call waits for its lease to be sent."""

_blocking: set[str] = set()
"""The subjects whose last call kept the worker from running, as by holding the GIL. The next sends its lease first."""

_exiting: set[int] = set()
"""The id of this process, once it has reported the end of its running calls."""


def end_running_calls() -> None:
    """Hands over the leases' ends and the records of the calls that an exit cuts off, as in daemon threads."""
    _exiting.add(os.getpid())
    for watchlist in _watchlist.watchlists.all():
        watchlist.clear()
    if records := unsent_records():
        hand_over(end_leases_without_a_term)
        for record in records:
            record.send_later()


class RunningCall:
    """A call from its yes to its end. Nothing can cut it, so its lease has no term."""

    def __init__(self, question: Question, record: CallRecord) -> None:
        self.seconds = 0.0
        """How long the call took, once it has ended."""
        self._question = question
        self._record = record
        self._watchlist = _watchlist.watchlists.get()
        self._started = time.monotonic()
        self._holds: list[Hold] = []  # Of two threads, only one can pop a hold.
        self._has_ended = False
        self._is_lease_owed = False

    def begin(self) -> None:
        if self._has_ended:
            return
        self._started = time.monotonic()
        if self._question.subject not in _blocking:
            self._watchlist.add(self, self._started)
            return
        self._record.reserve_now()
        self.become_slow()
        hand_over(send_new_leases).wait(SENDING_TIMEOUT)
        self._started = time.monotonic()  # The wait must not make a quick call look slow.

    def become_slow(self) -> None:
        """Takes the lease."""
        age = time.monotonic() - self._started
        if age > LATE:
            _blocking.add(self._question.subject)
        # Nothing would end a lease that is taken after the exit handler, so that one has to expire.
        term = TOLERANCE if os.getpid() in _exiting else math.inf
        self._holds.append(Hold(self._question, "python", term, age))
        if self._has_ended:  # The code that ended the call may have found nothing to release.
            self._release_hold()

    def end(self) -> None:
        """Notes that the model's work is over. It takes no lock and does no I/O, and a release has to follow."""
        self._has_ended = True
        was_unleased = self._watchlist.remove(self)
        self.seconds = time.monotonic() - self._started
        if self.seconds >= _watchlist.SLOW:
            # If the call has outlasted the exit handler, its lease has ended too early.
            self._is_lease_owed = was_unleased or os.getpid() in _exiting
        else:
            _blocking.discard(self._question.subject)

    def abandon(self) -> None:
        """Ends a call that will not start after all. `begin` may still be running, or yet to run, in another thread."""
        self._has_ended = True
        self._watchlist.remove(self)
        self._record.close()
        self.release_later()

    def release(self) -> None:
        if self._is_lease_owed:  # Even a lease that has already ended corrects a confirmation.
            self._is_lease_owed = False
            self.become_slow()
        self._release_hold()

    def release_later(self) -> None:
        """Has the worker release it, but only after sending the lease of any stream that the call has returned."""
        if self._holds or self._is_lease_owed:
            hand_over(send_new_leases)
            hand_over(self.release)

    def _release_hold(self) -> None:
        with suppress(IndexError):
            while True:  # A call that outlasts the exit handler has two.
                self._holds.pop().release()
