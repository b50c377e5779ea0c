"""Leases, which tell the server what is running, so that it can confirm a stop to the group.

Calls that ask the same question at the same time share one. It states its term: how long the work goes on without a
decision. If this process dies, the server lets the lease expire after that time.

A plain call can't be cut, so it has no term. The end of its lease waits on disk from the start, as a `Reservation`,
so the next process reports it if this one dies.
"""

import gc
import json
import math
import os
import socket
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any
from uuid import uuid4

from ._collector import Collector
from ._interruptions import ignoring, reraise_if_callers
from ._per_process import PerProcess
from ._question import Question
from ._retry import send_or_keep
from ._server import LEASES, Unreachable, address, ask, has_timed_out, timestamp
from ._spool import Reservation, log
from ._worker import hand_over, run_routine

RENEWAL = 5.0
"""Seconds between two renewals."""

TOLERANCE = 30.0
"""Seconds that a stream runs on after the server's last yes, so that a restart of the server does not cut it."""

PROCESS_ENDED = "process ended"

MAX_BATCH = 100
"""The most leases that the server takes in one request."""

Key = tuple[str, str, str, float]
"""The server, the point, the question and the term, which work has to have in common to share a lease."""


class _Share:
    """Stands for a hold in its lease. If the lease referred to the hold itself, that would never be finalized."""

    def __init__(self) -> None:
        self.unread_since: float | None = None


class _Lease:
    def __init__(self, question: Question, point: str, term: float, age: float) -> None:
        self.server = address()
        self.holds: set[_Share] = set()
        self.is_closed = False
        """Whether new work has to take another lease."""
        self.is_cut = False
        self.is_new = True
        self.denials = 0
        """How many renewals in a row have said that the work is no longer allowed."""
        self.renewed_at = -math.inf
        """When the last renewal was sent that the server answered with a yes."""
        self._question = question
        self._fields: dict[str, Any] = {
            "id": str(uuid4()),
            "point": point,
            "kind": question.kind,
            "subject": question.subject,
            "context": question.context,
            "entry": question.entry,
            "machine": socket.gethostname(),
            "started_at": timestamp(seconds_ago=age),
            "is_recorded": True,
        }
        if math.isfinite(term):
            self._fields["term_ms"] = math.ceil(term * 1000)
        self._reservation: Reservation | None = None

    def reserve_end(self) -> None:
        if "term_ms" not in self._fields:
            # Without a time, the server dates the end on arrival, which is never too early.
            line = _line([self.report({"cause": PROCESS_ENDED, "denied": False})])
            with ignoring(OSError, RuntimeError):
                self._reservation = Reservation(LEASES, line, "leases")

    def report(self, end: dict[str, object] | None = None) -> dict[str, object]:
        return self._fields | {"grant": self._question.grant, "end": end}

    def end(self, cause: str = "finished") -> None:
        if self.server != address():  # The process has left that ledger during a call, which nothing could cut.
            if self._reservation:
                self._reservation.confirm()
            return

        end = {"at": timestamp(), "cause": "stream cut" if self.is_cut else cause, "denied": self.is_cut}
        line = _line([self.report(end)])
        try:
            send_or_keep(LEASES, line, queue="leases")
        except OSError as error:
            reraise_if_callers(error)
            log.error("The end of %s was not recorded: %s", self._question.subject, error)
        if self._reservation:
            self._reservation.cancel()


def _line(reports: list[dict[str, object]]) -> str:
    return json.dumps({"leases": reports})


class _OpenLeases:
    """The leases of one process.

    They have no lock, because a finalizer could wait for the worker while its thread held it. Instead, `join` adds its
    hold before it reads `is_closed`, and `leave` sets `is_closed` before it last reads the holds. So if the two run at
    once, at least one sees the other.
    """

    def __init__(self) -> None:
        self.pid = os.getpid()
        self._unended: dict[_Lease, Key] = {}
        self._latest: dict[Key, _Lease] = {}
        self._next_renewal = 0.0
        self._collector = Collector()

    def join(self, hold: _Share, question: Question, point: str, term: float, age: float) -> _Lease:
        key = address(), point, question.query, term
        if shared := self._latest.get(key):
            shared.holds.add(hold)
            if not shared.is_closed:
                return shared
            hand_over(lambda: self.leave(hold, shared))

        lease = _Lease(question, point, term, age)
        lease.holds.add(hold)
        self._unended[lease] = key
        self._latest[key] = lease
        try:
            lease.reserve_end()
            run_routine(self.send_due)
        except BaseException:  # The caller was interrupted, and will never release its hold.
            hand_over(lambda: self.leave(hold, lease))
            raise
        return lease

    def leave(self, hold: _Share, lease: _Lease) -> None:
        lease.holds.discard(hold)
        if lease.holds:
            return
        lease.is_closed = True
        if not lease.holds and (key := self._unended.pop(lease, None)):
            if self._latest.get(key) is lease:
                self._latest.pop(key, None)
            lease.end()

    def end_those_without_a_term(self) -> None:
        for lease, (_, _, _, term) in self._unended.copy().items():
            if math.isinf(term) and self._unended.pop(lease, None) is not None:
                lease.is_closed = True
                lease.end(PROCESS_ENDED)

    def send_due(self) -> float | None:
        """The worker's routine: announces new leases at once, and renews all of them together."""
        leases = [lease for lease in self._unended.copy() if lease.server == address()]
        if not leases:
            return None
        if time.monotonic() >= self._next_renewal:
            _renew(leases)
            self._next_renewal = time.monotonic() + RENEWAL
            self._collector.collect_if_due(_unread_times(leases))
        elif not has_timed_out(RENEWAL):  # A timeout for each new lease would leave the worker no time for its jobs.
            _renew([lease for lease in leases if lease.is_new])
        return max(0, self._next_renewal - time.monotonic())


_open = PerProcess(_OpenLeases)


def send_new_leases() -> None:
    """A job after which every lease that was taken before it has been sent, unless the server hangs."""
    _open.get().send_due()


def end_leases_without_a_term() -> None:
    """A job for the process's exit, after which these leases would stay lost."""
    for leases in _open.all():
        if leases.pid == os.getpid():
            leases.end_those_without_a_term()


def _unread_times(leases: list[_Lease]) -> Iterator[float]:
    for lease in leases:
        for share in lease.holds.copy():
            if (since := share.unread_since) is not None:
                yield since


def _renew(leases: list[_Lease]) -> None:
    for lease in leases:
        lease.is_new = False
    try:
        for start in range(0, len(leases), MAX_BATCH):
            _send(leases[start : start + MAX_BATCH])
    except Unreachable:  # The checks report an outage.
        return

    # A stop may be waiting for an abandoned stream, and a quiet service allocates too little to cause a collection.
    # One follows the first, second, fourth and eighth denial and so on, because it is wasted on an idle stream.
    if any(lease.denials.bit_count() == 1 for lease in leases):
        gc.collect()


def _send(leases: list[_Lease]) -> None:
    sent_at = time.monotonic()
    is_allowed = ask("POST", LEASES, _line([lease.report() for lease in leases])).get("allowed")
    if not is_allowed and len(leases) > 1:
        # The answer does not say which lease is denied. And if the server refuses one, it renews none of the others.
        for lease in leases:
            _send([lease])
        return
    for lease in leases:
        lease.denials = lease.denials + 1 if is_allowed is False else 0
        if is_allowed is True:
            lease.renewed_at = sent_at


class Hold:
    """One call's or stream's share of a lease. Taking it does not wait for the server."""

    _lease: _Lease | None = None

    def __init__(self, question: Question, point: str, term: float = TOLERANCE, age: float = 0) -> None:
        """`age` is for how many seconds the work has already run."""
        self._open = _open.get()
        self._share = _Share()
        self._lease = self._open.join(self._share, question, point, term, age)

    def renewed_at(self) -> float:
        lease = self._lease
        return lease.renewed_at if lease else -math.inf

    def note_reading(self) -> None:
        self._share.unread_since = None

    def note_unread(self) -> None:
        """Notes that the stream now waits for its reader, who may never return."""
        self._share.unread_since = time.monotonic()

    def cut(self) -> None:
        """Notes that the work is being stopped."""
        if self._lease:
            self._lease.is_cut = True

    def release(self) -> None:
        """Call this once the work has ended. The last hold reports that to the server."""
        lease = self._lease
        if lease and self._open.pid == os.getpid():  # A forked child leaves it to its parent.
            self._open.leave(self._share, lease)
        self._lease = None

    # The default outlasts the module's globals, which the interpreter clears as it exits.
    def __del__(self, is_finalizing: Callable[[], bool] = sys.is_finalizing) -> None:
        if self._lease and not is_finalizing():
            hand_over(self.release)
