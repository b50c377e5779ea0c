"""Spares calls the wait for a hung server, if they would run without its answer anyway.

After a check has timed out, one thread repeats it without a pause, until it ends in any other way. Calls skip their own
check only while that thread times out too. So a call runs unchecked only while a recent check is unanswered, and one
lost request changes nothing.
"""

import math
import sys
import time
from contextlib import suppress
from threading import Thread
from typing import Any

from . import _transport
from ._per_process import PerProcess
from ._server import Unreachable, address, ask, has_timed_out

WAIT = 0.1
"""The seconds that each call still waits, so that a server which has just returned can answer."""


class _Probe:
    def __init__(self, target: str) -> None:
        self._timed_out_at = -math.inf
        self._thread = Thread(target=self._repeat, args=(address(), target), name="althing-probe", daemon=True)
        self._thread.start()

    def is_running(self) -> bool:
        return self._thread.is_alive()

    def finds_server_hung(self) -> bool:
        if self._has_recent_timeout():
            self._thread.join(WAIT)
        return self._has_recent_timeout()

    def _has_recent_timeout(self) -> bool:
        """If this process has been stalled, the last timeout is old, and says nothing about the present."""
        is_recent = time.monotonic() - self._timed_out_at < _transport.TIMEOUT + WAIT
        return is_recent and self.is_running() and has_timed_out(math.inf)

    def _repeat(self, server: str, target: str) -> None:
        while address() == server:
            try:
                ask("GET", target)
            except Unreachable as problem:
                if not _is_timeout(problem):
                    return
                self._timed_out_at = time.monotonic()
            else:
                return


_probes: PerProcess[dict[str, _Probe]] = PerProcess(dict)


def check_unless_hung(target: str) -> dict[str, Any]:
    """As `ask`, but raises `Unreachable` after a moment if the server is known to hang."""
    probe = _probes.get().get(address())
    if probe and probe.finds_server_hung():
        raise Unreachable(f"{address()} does not answer: the last checks timed out")
    try:
        return ask("GET", target)
    except Unreachable as problem:
        if _is_timeout(problem):
            _start_probe(target)
        raise


def _start_probe(target: str) -> None:
    """A race only causes a second probe."""
    probe = _probes.get().get(address())
    # Before Python 3.12, starting a thread while the interpreter exits would never return.
    if (probe and probe.is_running()) or sys.is_finalizing():
        return
    with suppress(RuntimeError):  # Without a thread, each call waits for its own check.
        _probes.get()[address()] = _Probe(target)


def _is_timeout(problem: Unreachable) -> bool:
    return isinstance(problem.__cause__, TimeoutError)
