"""What a stream has delivered, which is recorded once, however the stream ends."""

from __future__ import annotations

import os
import sys
import weakref
from collections.abc import Callable
from hashlib import sha256
from typing import Any

from ._leases import Hold
from ._pool import in_thread
from ._server import NotAllowed
from ._values import LONGEST, members, to_json
from ._worker import BRIEF_TIMEOUT, CLOSE_TIMEOUT, Job, hand_over, is_early_end

CUT = "the stream was cut, because this process has left its ledger"

Record = Callable[[str, BaseException | None], None]

# Whoever removes a stream from this table records it. The references are weak, because a `record_as` or a traceback can
# lead back to the stream, which would then never be finalized.
_open: dict[weakref.ref[Transcript], bool] = {}


class Transcript:
    """The delivered chunks as a JSON array, or only its hash once that is too long to send."""

    def __init__(self, request: str, convert: Callable[[Any], object], record: Record, hold: Hold) -> None:
        self._request = request
        self._convert = convert
        self._record = record
        self._hold = hold
        self._parts: list[str] = []
        self._length = 0
        self._hash = sha256(b"[")
        self._is_cut = False
        self._reader_pid = os.getpid()
        self._key = weakref.ref(self)
        _open[self._key] = True

    @staticmethod
    def cut_all() -> None:
        """Hands over the records of all open streams, which deliver nothing from now on."""
        for key in _open.copy():
            if transcript := key():
                transcript._is_cut = True
                transcript._end_early(NotAllowed(CUT))

    def require_not_cut(self) -> None:
        if self._is_cut:
            raise NotAllowed(CUT)

    def add(self, chunk: object) -> None:
        self._reader_pid = os.getpid()
        part = (", " if self._length else "") + to_json(self._convert(chunk))
        self._length += len(part)
        self._hash.update(part.encode())
        if self._length <= LONGEST:
            self._parts.append(part)

    def finish(self, error: BaseException) -> None:
        """Records a stream whose source has ended or failed."""
        if is_early_end(error):
            self.close(error)
        elif self._claim():
            self._send(error)

    async def finish_async(self, error: BaseException) -> None:
        if is_early_end(error):
            await self.close_async(error)
        elif self._claim():
            await in_thread(self._send, error)

    def close(self, error: BaseException | None = None) -> None:
        """Records a stream that its reader has left. A generator's finalizer can call this."""
        if job := self._end_early(error):
            job.wait(CLOSE_TIMEOUT)
            job.raise_if_failed()

    async def close_async(self, error: BaseException | None = None) -> None:
        if job := self._end_early(error):
            await job.wait_async(error)
            job.raise_if_failed()

    def abandon(self) -> None:
        """Records a stream that is being finalized."""
        if job := self._end_early(None):
            job.wait(BRIEF_TIMEOUT)

    def _claim(self) -> bool:
        return _open.pop(self._key, False)

    # The default outlasts the module's globals, which the interpreter clears as it exits.
    def _end_early(
        self, error: BaseException | None, is_finalizing: Callable[[], bool] = sys.is_finalizing
    ) -> Job | None:
        # A forked child that has not read from a stream leaves the record to its parent.
        if is_finalizing() or self._reader_pid != os.getpid() or not self._claim():
            return None
        return hand_over(lambda: self._send(error), self._request)

    def _send(self, error: BaseException | None) -> None:
        self._hash.update(b"]")
        if self._length <= LONGEST:
            outcome = f'"output": [{"".join(self._parts)}]'
        else:
            outcome = members(output_sha256=self._hash.hexdigest())
        try:
            self._hold.release()
        finally:
            if error is None or isinstance(error, (StopIteration, StopAsyncIteration, GeneratorExit)):
                self._record(outcome, None)
            else:
                self._record(f"{outcome}, {members(error=type(error).__name__)}", error)
