"""Garbage collections for streams that nobody reads.

A framework can drop a stream in a reference cycle, as FastAPI does when a client leaves. A quiet service allocates too
little to cause a collection, so the stream's record would stay in memory, where a crash loses it.
"""

import gc
import math
import time
from collections.abc import Iterable

MIN_UNREAD = 5.0
"""The seconds after which an unread stream may have been dropped."""

PAUSE_FACTOR = 200
"""How many times its own duration passes after a collection before the next. A collection halts every thread."""


class Collector:
    def __init__(self) -> None:
        self._collected_at = -math.inf
        self._paused_until = -math.inf

    def collect_if_due(self, unread_since: Iterable[float]) -> None:
        """Takes the time at which each unread stream was last read."""
        now = time.monotonic()
        if not gc.isenabled() or now < self._paused_until:
            return
        if not any(self._is_due(since, now) for since in unread_since):
            return
        started = time.thread_time()
        gc.collect()
        self._collected_at = now
        self._paused_until = now + PAUSE_FACTOR * (time.thread_time() - started)

    def _is_due(self, unread_since: float, now: float) -> bool:
        """A stream that has survived a collection may only have a slow reader, so its wait doubles each time."""
        survived_seconds = self._collected_at - unread_since
        return now - unread_since >= max(MIN_UNREAD, 2 * survived_seconds)
