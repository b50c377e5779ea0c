"""What a stream has delivered, which is recorded once, however the stream ends."""

from __future__ import annotations

import os
import sys
import threading
import weakref
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from hashlib import sha256
from typing import Any, NamedTuple

from ._leases import Hold
from ._pool import in_thread
from ._server import NotAllowed
from ._values import LONGEST, members, to_json
from ._worker import BRIEF_TIMEOUT, CLOSE_TIMEOUT, Job, hand_over, is_early_end

CUT = "the stream was cut, because this process has left its ledger"

Record = Callable[[str, str | None], None]
"""Takes the outcome, and the name of the exception that ended the stream."""

ENDS = (StopIteration, StopAsyncIteration, GeneratorExit)
"""The exceptions that end a stream without being a failure."""

# Whoever removes a stream from this table records it. The references are weak, because a `record_as` or a traceback can
# lead back to the stream, which would then never be finalized.
_open: dict[weakref.ref[Transcript], bool] = {}


class _Delivered(NamedTuple):
    """Replaced as a whole, so that an interrupt can't leave the hash and the text at different chunks."""

    chunks: int
    length: int
    digest: Any
    """`None` until the text is too long to keep."""


class Transcript:
    """The delivered chunks as a JSON array, or only its hash once that is too long to send."""

    def __init__(self, request: str, convert: Callable[[Any], object], record: Record, hold: Hold) -> None:
        self._request = request
        self._convert = convert
        self._record = record
        self._hold = hold
        self._parts: list[str] = []
        self._delivered = _Delivered(0, 0, None)
        self._adding = threading.Lock()  # Several threads may read one stream.
        self._failure: str | None = None
        """The name of the exception that the last read raised. The exception itself would keep the stream alive."""
        self.denial: str | None = None
        """Why the stream was cut."""
        self._afterwards: deque[Callable[[], None]] = deque()
        self._reader_pid = os.getpid()
        self._key = weakref.ref(self)
        _open[self._key] = True

    @staticmethod
    def cut_all() -> None:
        """Hands over the records of all open streams, which deliver nothing from now on."""
        for key in _open.copy():
            if transcript := key():
                transcript.denial = CUT
                transcript._end_early(NotAllowed(CUT))

    @staticmethod
    def run_after_failed_stream(request: str, work: Callable[[], None]) -> bool:
        """Postpones work until the request's stream is recorded, if that has failed but could still be read on."""
        for key in _open.copy():
            transcript = key()
            if transcript and transcript._request == request and transcript._failure:
                transcript._afterwards.append(work)
                if not transcript.is_open():  # It has ended meanwhile.
                    hand_over(transcript._run_postponed, request)
                return True
        return False

    def is_open(self) -> bool:
        return self._key in _open

    def require_not_cut(self) -> None:
        if self.denial is not None:
            raise NotAllowed(self.denial)

    def add(self, chunk: object) -> None:
        self._reader_pid = os.getpid()
        text = to_json(self._convert(chunk))
        with self._adding:
            before = self._delivered
            part = f", {text}" if before.chunks else text
            length = before.length + len(part)
            digest = None
            if length <= LONGEST:
                self._parts[before.chunks :] = [part]
            elif before.digest:
                digest = before.digest.copy()
                digest.update(part.encode())
            else:
                digest = sha256(f"[{''.join(self._parts[: before.chunks])}{part}".encode())
            self._failure = None
            self._delivered = _Delivered(before.chunks + 1, length, digest)

    def note_failure(self, error: BaseException) -> None:
        """Notes a failed read. It is part of the record unless another chunk follows."""
        self._failure = type(error).__name__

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
        delivered = self._delivered
        if delivered.length <= LONGEST:
            outcome = f'"output": [{"".join(self._parts[: delivered.chunks])}]'
        else:
            digest = delivered.digest.copy()
            digest.update(b"]")
            outcome = members(output_sha256=digest.hexdigest())
        failure = self._failure
        if error is not None and not isinstance(error, ENDS):
            failure = type(error).__name__
        if failure:
            outcome = f"{outcome}, {members(error=failure)}"
        try:
            self._hold.release()
        finally:
            try:
                self._record(outcome, failure)
            finally:
                self._run_postponed()

    def _run_postponed(self) -> None:
        with suppress(IndexError):
            while True:
                self._afterwards.popleft()()
