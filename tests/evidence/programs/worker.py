"""A Python worker whose calls end badly: `worker.py MODEL` makes one for each line `REQUEST ENDING` of its input.

It answers with what it saw of that call. To the line `deliver`, it answers how many records still wait on disk.
"""

import asyncio
import json
import signal
import sys
import threading
import time
from contextlib import suppress
from typing import Any

import althing_ledger as althing

CHUNKS = ("a", "b", None, "c", "d")
"""The read that meets `None` times out."""

audited = althing.audited(sys.argv[1], request=lambda request, case: request)
seen: dict[str, Any] = {}
has_begun = threading.Event()


def begin() -> None:
    seen["began"] = time.monotonic()
    has_begun.set()


class Stream:
    """Unlike a generator, a library's stream survives a timeout."""

    def __init__(self) -> None:
        self._chunks = iter(CHUNKS)

    def __iter__(self) -> "Stream":
        return self

    def __next__(self) -> str:
        chunk = next(self._chunks)
        if chunk is None:
            raise TimeoutError
        return chunk


class AsyncStream:
    def __init__(self) -> None:
        self._chunks = list(CHUNKS)
        self.is_stalled = asyncio.Event()

    def __aiter__(self) -> "AsyncStream":
        return self

    async def __anext__(self) -> str:
        if not self._chunks:
            raise StopAsyncIteration
        while (chunk := self._chunks.pop(0)) is None:
            self.is_stalled.set()
            await asyncio.Event().wait()
        return chunk


class SlowCase:
    """The caller's time limit runs out during the first conversion of this argument."""

    def __init__(self) -> None:
        self._is_first = True

    def tolist(self) -> list[int]:
        if self._is_first:
            self._is_first = False
            signal.raise_signal(signal.SIGALRM)
        return [1, 2, 3]


class TimeLimit(Exception):
    pass


def on_alarm(number: int, frame: object) -> None:
    raise TimeLimit


@audited
def predict(request: str, case: object) -> str:
    begin()
    return "done"


@audited
def predict_endlessly(request: str, case: object) -> None:
    begin()
    threading.Event().wait()


@audited
def generate(request: str, case: object) -> Stream:
    begin()
    return Stream()


@audited
async def generate_async(request: str, case: object) -> AsyncStream:
    begin()
    return AsyncStream()


def read_on(request: str) -> None:
    stream = generate(request, [1, 2, 3])
    seen["chunks"] = []
    for _ in range(2):
        with suppress(TimeoutError):
            for chunk in stream:
                seen["chunks"].append(chunk)


async def read_on_async(request: str) -> None:
    stream = await generate_async(request, [1, 2, 3])
    seen["chunks"] = []

    async def read() -> None:
        async for chunk in stream:
            seen["chunks"].append(chunk)

    # `asyncio.wait_for` cancels in the same way, but on a busy machine it could strike at another read.
    reader = asyncio.create_task(read())
    await stream.is_stalled.wait()
    reader.cancel()
    with suppress(asyncio.CancelledError):
        await reader
    await read()


def attempt(request: str, ending: str) -> None:
    match ending:
        case "stream-timeout":
            read_on(request)
        case "async-stream-timeout":
            asyncio.run(read_on_async(request))
        case "time-limit":
            try:
                predict(request, SlowCase())
            except TimeLimit:
                seen["is_interrupted"] = True
        case "killed" | "exit":
            threading.Thread(target=predict_endlessly, args=(request, [1, 2, 3]), daemon=True).start()
            has_begun.wait()


signal.signal(signal.SIGALRM, on_alarm)
for line in sys.stdin:
    seen.clear()
    has_begun.clear()
    if line.strip() == "deliver":
        seen["waiting"] = althing.deliver()
    else:
        attempt(*line.split())
    print(json.dumps(seen), flush=True)
