"""Streams whose content is recorded, and which are cut when their model is no longer allowed."""

import inspect
import time
from collections import deque
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import suppress
from typing import Any

from . import _freshness
from ._interruptions import ignoring
from ._leases import TOLERANCE, Hold
from ._pool import in_thread
from ._question import Question
from ._server import NotAllowed, Rejected, Undecided, Unreachable
from ._transcripts import ENDS, Transcript

INTERVAL = 0.25
"""Seconds between two checks of a running stream."""


class Watch:
    """Repeats a question while a stream runs, and holds its lease."""

    def __init__(self, question: Question, point: str = "python") -> None:
        self.hold = Hold(question, point)
        self._question = question
        # The call may have waited long for its stream.
        self._due = question.checked_at + INTERVAL
        self._allowed_at = question.checked_at
        self._deadline: float | None = None
        """When the stream has to end, if the present outage lasts."""

    def is_due(self) -> bool:
        return time.monotonic() >= self._due or self._is_past_freshness_limit()

    def _is_past_freshness_limit(self) -> bool:
        """Only during an outage. Otherwise, the server's answers decide."""
        return self._deadline is not None and _freshness.now() >= self._question.fresh_until

    def check(self) -> None:
        """Raises `NotAllowed` if the stream must be cut."""
        started = time.monotonic()
        try:
            self._question.check()
        except NotAllowed as error:
            if self._deadline is None:
                # The server counts the lease's term from its last renewal, however late a slow stream notices.
                self._deadline = max(self._allowed_at, self.hold.renewed_at()) + TOLERANCE
            now = time.monotonic()
            is_outage = isinstance(error, Unreachable) and not isinstance(error, (Rejected, Undecided))
            if not is_outage or now >= self._deadline:
                self.hold.cut()
                raise
            if self._is_past_freshness_limit():
                self.hold.cut()
                raise Rejected(f"the stream's last yes is past its freshness limit: {error}") from error
            # A hung server must not take most of the stream's time.
            pause = INTERVAL + 2 * (now - started)
            self._due = min(now + pause, self._deadline)
        else:
            self._allowed_at = started
            self._deadline = None
            self._due = time.monotonic() + INTERVAL


async def close_async(stream: object) -> None:
    """Closes a stream, however its library spells that."""
    close = getattr(stream, "aclose", None) or getattr(stream, "close", None)
    if close and inspect.isawaitable(closing := close()):
        await closing


class _Proxy:
    """Stands in for a library's stream object, whose type and attributes callers rely on."""

    def __init__(self, source: Any, watch: Watch, transcript: Transcript) -> None:
        self._source, self._watch, self._transcript = source, watch, transcript
        self._undelivered: deque[Any] = deque()
        """Chunks that the source has yielded, but whose reader was interrupted before it got them."""
        watch.hold.note_unread()

    def _has_ended_with(self, error: BaseException) -> bool:
        """Only a generator is sure to end when it raises. Other iterators may go on, as after a timeout."""
        if isinstance(error, ENDS) or self._transcript.denial is not None:
            return True
        if inspect.isgenerator(self._source):
            return self._source.gi_frame is None
        return inspect.isasyncgen(self._source) and self._source.ag_frame is None

    def _take_undelivered(self) -> list[Any]:
        """Returns at most one chunk. It is in a list, because `None` is a chunk too."""
        with suppress(IndexError):
            return [self._undelivered.popleft()]
        return []

    def _keep_open(self, error: BaseException, undelivered: list[Any]) -> None:
        self._undelivered.extendleft(undelivered)
        self._transcript.note_failure(error)
        self._watch.hold.note_unread()

    def _deliver(self, chunk: Any) -> Any:
        self._watch.hold.note_unread()
        self._transcript.add(chunk)
        return chunk

    def __getattr__(self, name: str) -> Any:
        return getattr(object.__getattribute__(self, "_source"), name)

    @property  # type: ignore[misc]
    def __class__(self) -> type:
        return type(self._source)

    def __del__(self) -> None:
        if "_transcript" in vars(self):  # An interrupt can come before `__init__` has set it.
            self._transcript.abandon()


class _Stream(_Proxy):
    def __iter__(self) -> Iterator[Any]:
        return self

    def __next__(self) -> Any:
        if not self._transcript.is_open():  # Whatever the source may still yield would be in no record.
            self._transcript.require_not_cut()
            raise StopIteration
        return self._step(next, self._source)

    def send(self, value: object) -> Any:
        return self._step(self._source.send, value)

    def throw(self, *error: object) -> Any:
        return self._step(self._source.throw, *error)

    def _step(self, advance: Callable[..., Any], *arguments: object) -> Any:
        self._watch.hold.note_reading()
        taken = self._take_undelivered() if advance is next else []
        try:
            # Before, so that a paused model does not resume; after, because a chunk can take long.
            self._check()
            taken = taken or [advance(*arguments)]
            self._check()
            return self._deliver(taken[0])
        except BaseException as error:
            if self._has_ended_with(error):
                self._transcript.finish(error)
            else:
                self._keep_open(error, taken)
            raise

    def _check(self) -> None:
        try:
            self._transcript.require_not_cut()
            if self._watch.is_due():
                self._watch.check()
        except NotAllowed as denial:
            self._transcript.denial = str(denial)
            with ignoring(Exception):
                self._source.close()
            raise

    def close(self) -> Any:
        try:
            return self._source.close() if hasattr(self._source, "close") else None
        finally:
            self._transcript.close()

    def __enter__(self) -> Any:
        self._source.__enter__()
        return self

    def __exit__(self, kind: object, error: BaseException | None, trace: object) -> Any:
        try:
            return self._source.__exit__(kind, error, trace)
        finally:
            self._transcript.close(error)


class _AsyncStream(_Proxy):
    def __aiter__(self) -> AsyncIterator[Any]:
        return self

    async def __anext__(self) -> Any:
        if not self._transcript.is_open():
            self._transcript.require_not_cut()
            raise StopAsyncIteration
        return await self._astep(anext, self._source)

    async def asend(self, value: object) -> Any:
        return await self._astep(self._source.asend, value)

    async def athrow(self, *error: object) -> Any:
        return await self._astep(self._source.athrow, *error)

    async def _astep(self, advance: Callable[..., Awaitable[Any]], *arguments: object) -> Any:
        self._watch.hold.note_reading()
        taken = self._take_undelivered() if advance is anext else []
        try:
            await self._acheck()
            taken = taken or [await advance(*arguments)]
            await self._acheck()
            return self._deliver(taken[0])
        except BaseException as error:
            if self._has_ended_with(error):
                await self._transcript.finish_async(error)
            else:
                self._keep_open(error, taken)
            raise

    async def _acheck(self) -> None:
        try:
            self._transcript.require_not_cut()
            if self._watch.is_due():
                await in_thread(self._watch.check)
        except NotAllowed as denial:
            self._transcript.denial = str(denial)
            with ignoring(Exception):
                await close_async(self._source)
            raise

    async def aclose(self) -> None:
        try:
            await close_async(self._source)
        finally:
            await self._transcript.close_async()

    async def __aenter__(self) -> Any:
        await self._source.__aenter__()
        return self

    async def __aexit__(self, kind: object, error: BaseException | None, trace: object) -> Any:
        try:
            return await self._source.__aexit__(kind, error, trace)
        finally:
            await self._transcript.close_async(error)


class _DualStream(_Stream, _AsyncStream):
    """LiteLLM's streams can be iterated either way."""


def is_stream(value: object) -> bool:
    """Files and collections can be iterators too, but they are finished results."""
    return isinstance(value, (Iterator, AsyncIterator)) and not hasattr(value, "read") and not hasattr(value, "__len__")


def guarded(source: object, watch: Watch, transcript: Transcript) -> Any:
    if not isinstance(source, AsyncIterator):
        return _Stream(source, watch, transcript)
    return (_DualStream if isinstance(source, Iterator) else _AsyncStream)(source, watch, transcript)
