"""The one record of each call that has begun, however the call ends.

A call's first outcome fixes the record's line, and the server stores equal lines once. So any thread may send the
record at any time, also after an interrupted attempt, and this needs no lock.

The record of a slow call waits on disk as a `Reservation`, so the next process delivers it if this one is killed.
"""

from __future__ import annotations

import math
import os
import resource
import time
import weakref
from functools import partial
from pathlib import Path

from . import _watchlist
from ._interruptions import ignoring, reraise_if_callers
from ._retry import send_or_keep
from ._server import address
from ._spool import Reservation, keep, spool_directory
from ._warnings import warn_once
from ._worker import CLOSE_TIMEOUT, hand_over, run_routine

UNKNOWN = '"error": "OutcomeUnknown"'
"""The outcome of a call whose end the package did not see."""

GRACE = 5.0
"""The seconds for which a dropped call may still send its own record. Finalizers run after weak references die."""

# The references are strong, or the collector could close a reservation just before a finalizer sends the real record.
_unsent: set[CallRecord] = set()


class CallRecord:
    def __init__(self, call: object, request: str) -> None:
        self._call = weakref.ref(call)
        self._request = request
        self._pid = os.getpid()
        self._watchlist = _watchlist.watchlists.get()
        self._server: str
        self._spool: Path
        self._target: str
        self._fields: str
        self._fallback = UNKNOWN
        self._outcomes: list[str] = []  # Only the first counts.
        self._reservation: Reservation | None = None
        self._is_reserving = False
        self._is_closed = False
        self._dropped_at: float | None = None

    def begin(self, target: str, fields: str) -> None:
        """`fields` is the record's JSON object without its outcome and its braces."""
        self._server = address()
        self._spool = spool_directory()
        self._target = target
        self._fields = fields
        self._watchlist.add(self, time.monotonic())
        _unsent.add(self)
        if self._is_closed:  # The caller was cancelled during the check, which ran in this thread.
            self.close()

    def become_slow(self) -> None:
        """Reserves the record."""
        run_routine(_sweeper.send_dropped)
        self._is_reserving = True  # Before the outcomes are read, so that this or `send` sees the other.
        try:
            if not self._outcomes:
                self._reserve()
            if self._is_closed:  # It was closed meanwhile, when there was nothing to cancel.
                self._cancel_reservation()
        finally:
            self._is_reserving = False

    def reserve_now(self, fallback: str = UNKNOWN) -> None:
        """Does not wait for the worker. `fallback` is the outcome to record if no other follows."""
        self._fallback = fallback
        if self._watchlist.remove(self):
            self.become_slow()
        elif not self._outcomes:
            self._update_reservation(self._line(fallback))

    def _reserve(self) -> None:
        with ignoring(OSError):  # Recording does not need a state directory while the server is up.
            if _has_spare_descriptors():
                self._reservation = Reservation(self._target, self._line(self._fallback), spool=self._spool)

    def send(self, outcome: str, raising: tuple[type[Exception], ...] = ()) -> str | None:
        """As `send_or_keep`. If the call already has an outcome, that one stays."""
        self._outcomes.append(outcome)
        if self._is_closed:
            self.close()  # An interrupt may have cut that short.
            return None
        line = self._line(self._outcomes[0])
        try:
            # Otherwise, a kill just after the server has stored the line would add a second, different record.
            self._update_reservation(line)
            record_hash = self._deliver(line, raising)
        except Exception as problem:
            reraise_if_callers(problem)  # The record stays unsent, so it is sent again once its call is dropped.
            self.close()
            raise
        self.close()
        return record_hash

    def _update_reservation(self, line: str) -> None:
        deadline = time.monotonic() + CLOSE_TIMEOUT
        while self._is_reserving and time.monotonic() < deadline:
            time.sleep(0.001)
        if self._reservation:
            try:
                self._reservation.replace(self._target, line)
            except OSError as error:
                reraise_if_callers(error)
                self._cancel_reservation()

    def _deliver(self, line: str, raising: tuple[type[Exception], ...]) -> str | None:
        if self._server == address():
            return send_or_keep(self._target, line, raising=raising)
        # The process has left the ledger that allowed this call, and no other may get its record.
        keep(self._target, line, "waiting", self._spool)
        return None

    def close(self) -> None:
        """Forgets a record that has been sent, or whose call will not run after all."""
        self._is_closed = True
        self._cancel_reservation()
        _unsent.discard(self)
        self._watchlist.remove(self)

    def _cancel_reservation(self) -> None:
        if self._reservation:
            with ignoring(OSError):  # This must not turn a stored record into a failure.
                self._reservation.cancel()

    def _line(self, outcome: str) -> str:
        return f"{{{self._fields}, {outcome}}}"

    def send_later(self) -> None:
        """Has the worker send it, after any job that knows the call's real outcome."""
        hand_over(partial(self.send, self._fallback), self._request)

    def send_if_dropped(self, now: float) -> None:
        if self._call() is not None:
            return
        if self._dropped_at is None:
            self._dropped_at = now
        elif now >= self._dropped_at + GRACE:
            self._dropped_at = math.inf
            self.send_later()


def _has_spare_descriptors() -> bool:
    """Each reservation keeps a file open, which must not cost a busy service its connections."""
    limit, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    with open(os.devnull, "rb", buffering=0) as probe:  # A new descriptor gets the lowest free number.
        if limit == resource.RLIM_INFINITY or probe.fileno() < limit // 2:
            return True
    warn_once(
        "This process has used half of its limit on open files, so further slow calls leave no record if it is killed. "
        "Raise the limit, for example with `ulimit -n`."
    )
    return False


def unsent_records() -> list[CallRecord]:
    """A forked child leaves the calls that it has inherited to its parent."""
    pid = os.getpid()
    return [record for record in _unsent.copy() if record._pid == pid]


class _Sweeper:
    """Records the calls that an interrupt has kept from recording themselves."""

    def __init__(self) -> None:
        self._due = 0.0

    def send_dropped(self) -> float | None:
        if not _unsent:
            return None
        now = time.monotonic()
        if now >= self._due:
            self._due = now + GRACE
            for record in unsent_records():
                record.send_if_dropped(now)
        return self._due - now


_sweeper = _Sweeper()
