"""Streams whose content is recorded, and which are cut when their model is no longer allowed."""

import asyncio
import inspect
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import suppress
from hashlib import sha256
from typing import Any

from ._leases import TOLERANCE, Hold
from ._question import Question
from ._server import NotAllowed, Rejected, Unreachable
from ._spool import log
from ._values import LONGEST, members, to_json

INTERVAL = 0.25
"""Seconds between two checks of a running stream."""

Record = Callable[[str, BaseException | None], None]


class Watch:
    """Repeats a question while a stream runs, and holds its lease."""

    def __init__(self, question: Question, tolerance: float = TOLERANCE, point: str = "python") -> None:
        self.hold = Hold(question, point, tolerance)
        self._question, self._tolerance = question, tolerance
        # The call may have waited long for its stream.
        self._due = question.checked_at + INTERVAL
        self._outage_since: float | None = None

    def is_due(self) -> bool:
        return time.monotonic() >= self._due

    def check(self) -> None:
        """Raises `NotAllowed` if the stream must be cut."""
        started = time.monotonic()
        try:
            self._question.check()
            self._outage_since = None
        except NotAllowed as error:
            self._outage_since = self._outage_since or started
            is_outage = isinstance(error, Unreachable) and not isinstance(error, Rejected)
            if not is_outage or started - self._outage_since >= self._tolerance:
                self.hold.cut()
                raise
        # A hung server must not take most of the stream's time.
        now = time.monotonic()
        self._due = now + INTERVAL + (2 * (now - started) if self._outage_since else 0)


class Transcript:
    """The delivered chunks as a JSON array, or only its hash once that is too long to send."""

    def __init__(self, convert: Callable[[Any], object], record: Record, hold: Hold) -> None:
        self._convert, self._hold = convert, hold
        self._record: Record | None = record
        self._parts: list[str] = []
        self._length, self._hash = 0, sha256(b"[")

    def add(self, chunk: object) -> None:
        part = (", " if self._length else "") + to_json(self._convert(chunk))
        self._length += len(part)
        self._hash.update(part.encode())
        if self._length <= LONGEST:
            self._parts.append(part)

    def finish(self, error: BaseException | None = None) -> None:
        """Records the stream, once."""
        self._hold.release()
        record, self._record = self._record, None
        if record is None:
            return
        self._hash.update(b"]")
        if self._length <= LONGEST:
            outcome = f'"output": [{"".join(self._parts)}]'
        else:
            outcome = members(output_sha256=self._hash.hexdigest())
        if error is None or isinstance(error, (StopIteration, StopAsyncIteration, GeneratorExit)):
            record(outcome, None)
        else:
            record(f"{outcome}, {members(error=type(error).__name__)}", error)


async def close_async(stream: object) -> None:
    """Closes a stream, however its library spells that."""
    close = getattr(stream, "aclose", None) or getattr(stream, "close", None)
    if close and inspect.isawaitable(closing := close()):
        await closing


class _Proxy:
    """Stands in for a library's stream object, whose type and attributes callers rely on."""

    def __init__(self, source: Any, watch: Watch, transcript: Transcript) -> None:
        self._source, self._watch, self._transcript = source, watch, transcript

    def __getattr__(self, name: str) -> Any:
        return getattr(object.__getattribute__(self, "_source"), name)

    @property  # type: ignore[misc]
    def __class__(self) -> type:
        return type(self._source)

    def __del__(self) -> None:
        try:
            self._transcript.finish()
        except Exception:  # noqa: BLE001 (a finalizer has no caller to raise to)
            log.exception("An abandoned stream was not recorded")


class _Stream(_Proxy):
    def __iter__(self) -> Iterator[Any]:
        return self

    def __next__(self) -> Any:
        return self._step(next, self._source)

    def send(self, value: object) -> Any:
        return self._step(self._source.send, value)

    def throw(self, *error: object) -> Any:
        return self._step(self._source.throw, *error)

    def _step(self, advance: Callable[..., Any], *arguments: object) -> Any:
        try:
            # Before, so that a paused model does not resume; after, because a chunk can take long.
            self._check()
            chunk = advance(*arguments)
            self._check()
        except BaseException as error:
            self._transcript.finish(error)
            raise
        self._transcript.add(chunk)
        return chunk

    def _check(self) -> None:
        try:
            if self._watch.is_due():
                self._watch.check()
        except NotAllowed:
            with suppress(Exception):
                self._source.close()
            raise

    def close(self) -> Any:
        try:
            return self._source.close() if hasattr(self._source, "close") else None
        finally:
            self._transcript.finish()

    def __enter__(self) -> Any:
        self._source.__enter__()
        return self

    def __exit__(self, kind: object, error: BaseException | None, trace: object) -> Any:
        try:
            return self._source.__exit__(kind, error, trace)
        finally:
            self._transcript.finish(error)


class _AsyncStream(_Proxy):
    def __aiter__(self) -> AsyncIterator[Any]:
        return self

    async def __anext__(self) -> Any:
        return await self._astep(anext, self._source)

    async def asend(self, value: object) -> Any:
        return await self._astep(self._source.asend, value)

    async def athrow(self, *error: object) -> Any:
        return await self._astep(self._source.athrow, *error)

    async def _astep(self, advance: Callable[..., Awaitable[Any]], *arguments: object) -> Any:
        try:
            await self._acheck()
            chunk = await advance(*arguments)
            await self._acheck()
        except BaseException as error:
            await asyncio.to_thread(self._transcript.finish, error)
            raise
        self._transcript.add(chunk)
        return chunk

    async def _acheck(self) -> None:
        try:
            if self._watch.is_due():
                await asyncio.to_thread(self._watch.check)
        except NotAllowed:
            with suppress(Exception):
                await close_async(self._source)
            raise

    async def aclose(self) -> None:
        try:
            await close_async(self._source)
        finally:
            await asyncio.to_thread(self._transcript.finish)

    async def __aenter__(self) -> Any:
        await self._source.__aenter__()
        return self

    async def __aexit__(self, kind: object, error: BaseException | None, trace: object) -> Any:
        try:
            return await self._source.__aexit__(kind, error, trace)
        finally:
            await asyncio.to_thread(self._transcript.finish, error)


class _DualStream(_Stream, _AsyncStream):
    """LiteLLM's streams can be iterated either way."""


def is_stream(value: object) -> bool:
    """Files and collections can be iterators too, but they are finished results."""
    return isinstance(value, (Iterator, AsyncIterator)) and not hasattr(value, "read") and not hasattr(value, "__len__")


def guarded(source: object, watch: Watch, transcript: Transcript) -> Any:
    if not isinstance(source, AsyncIterator):
        return _Stream(source, watch, transcript)
    return (_DualStream if isinstance(source, Iterator) else _AsyncStream)(source, watch, transcript)
