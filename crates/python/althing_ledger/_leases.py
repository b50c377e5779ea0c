"""Leases, which tell the server what is running, so that it can confirm a stop to the group.

Calls that ask the same question at the same time share one. It states its term: how long the work goes on without a
decision. If this process dies, the server lets the lease expire after that time.

Work that runs through any outage has no term. The end of its lease waits on disk from the start, as a `Reservation`,
so the next process reports it if this one dies.
"""

import json
import math
import os
import socket
from contextlib import suppress
from threading import RLock, Thread
from typing import Any
from uuid import uuid4

from ._question import Question
from ._retry import send_or_keep
from ._server import LEASES, Unreachable, ask, timestamp
from ._spool import Reservation, log
from ._wakeup import Wakeup

RENEWAL = 5.0
"""Seconds between two renewals."""

TOLERANCE = 30.0
"""Seconds that a running stream survives an outage, so that a restart of the server does not cut it."""

_open: dict[tuple[int, str, str, float], "_Lease"] = {}

# Reentrant, because a finalizer can release a hold at any point. No thread may be started under it: `start` waits for
# the new thread, which can run such a finalizer.
_lock = RLock()


def _reset_lock() -> None:
    global _lock
    _lock = RLock()


os.register_at_fork(after_in_child=_reset_lock)


class _Lease:
    def __init__(self, question: Question, point: str, term: float) -> None:
        self.holds, self.cause = 0, ""
        self._question, self._ended = question, Wakeup()
        self._fields: dict[str, Any] = {
            "id": str(uuid4()),
            "point": point,
            "kind": question.kind,
            "subject": question.subject,
            "context": question.context,
            "entry": question.entry,
            "machine": socket.gethostname(),
            "started_at": timestamp(),
            "is_recorded": True,
        }
        if math.isfinite(term):
            self._fields["term_ms"] = math.ceil(term * 1000)
        self._reservation: Reservation | None = None
        self._thread = Thread(target=self._renew, daemon=True)

    def start(self) -> None:
        if "term_ms" not in self._fields:
            # Without a time, the server dates the end on arrival, which is never too early.
            line = self._line({"cause": "process ended", "denied": False})
            with suppress(OSError, RuntimeError):
                self._reservation = Reservation(LEASES, line, "leases")
        with suppress(RuntimeError):  # The interpreter is shutting down.
            self._thread.start()

    def _line(self, end: dict[str, object] | None = None) -> str:
        return json.dumps({"leases": [self._fields | {"grant": self._question.grant, "end": end}]})

    def _renew(self) -> None:
        pause = 0.0
        while not self._ended.wait(pause):
            with suppress(Unreachable):  # The checks report an outage.
                if "allowed" not in ask("POST", LEASES, self._line()):
                    return
            pause = RENEWAL

    def end(self) -> None:
        self._ended.set()
        line = self._line({"at": timestamp(), "cause": self.cause or "finished", "denied": bool(self.cause)})
        try:
            try:
                is_stored = "allowed" in ask("POST", LEASES, line)
            except Unreachable as problem:
                is_stored = True
                send_or_keep(LEASES, line, problem, "leases")
            if self.cause and not is_stored:  # A server of 0.1.0 takes events, but no leases.
                self._question.record_stop()
        except OSError as error:
            log.error("The end of %s was not recorded: %s", self._question.subject, error)
        if self._reservation:
            self._reservation.cancel()


class Hold:
    """One call's or stream's share of a lease. Taking it does not wait for the server."""

    def __init__(self, question: Question, point: str, term: float = TOLERANCE) -> None:
        self._key = (os.getpid(), point, question.query, term)
        with _lock:
            lease = _open.get(self._key) or _open.setdefault(self._key, _Lease(question, point, term))
            lease.holds += 1
            self._lease: _Lease | None = lease
            is_first = lease.holds == 1
        if is_first:
            lease.start()

    def cut(self) -> None:
        """Notes that the work is being stopped."""
        if self._lease:
            self._lease.cause = "stream cut"

    def release(self) -> None:
        """Call this once the work has ended. The last hold reports that to the server."""
        with _lock:
            lease, self._lease = self._lease, None
            if lease is None or self._key[0] != os.getpid():
                return
            lease.holds -= 1
            if lease.holds:
                return
            del _open[self._key]
        lease.end()

    def __del__(self) -> None:
        self.release()
