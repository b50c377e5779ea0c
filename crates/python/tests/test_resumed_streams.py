"""An iterator may raise and then go on. Its record holds every chunk that was delivered."""

import asyncio
import json
import queue
from uuid import uuid4

import pytest
from support.waiting import wait_until

import althing_ledger as althing
from althing_ledger import _streams

pytestmark = pytest.mark.usefixtures("undisturbed")


class Streamer:
    """Yields its items, and raises those that are classes."""

    def __init__(self, *items):
        self.items = list(items)

    def __iter__(self):
        return self

    def __next__(self):
        item = self.items.pop(0) if self.items else StopIteration
        if isinstance(item, type):
            raise item
        return item


class AsyncStreamer:
    def __init__(self):
        self.words = asyncio.Queue()

    def __aiter__(self):
        return self

    async def __anext__(self):
        if (word := await self.words.get()) is None:
            raise StopAsyncIteration
        return word


def start(model, source):
    request = uuid4().hex
    return althing.audited(model, request=lambda: request)(lambda: source)(), request


def outcomes(ledger, request):
    records = wait_until(lambda: ledger.records("--request", request), "the record")
    return [json.loads(record["output"]) for record in records]


def test_a_stream_that_is_read_on_after_a_timeout_is_recorded_whole(ledger, shared_model):
    stream, request = start(shared_model, Streamer("a", queue.Empty, "b"))
    assert next(stream) == "a"
    with pytest.raises(queue.Empty):
        next(stream)
    assert list(stream) == ["b"]
    assert outcomes(ledger, request) == [["a", "b"]]


def test_an_async_stream_that_is_read_on_after_a_timeout_is_recorded_whole(ledger, shared_model):
    async def read():
        stream, request = start(shared_model, AsyncStreamer())
        with pytest.raises(asyncio.TimeoutError):
            await asyncio.wait_for(anext(stream), 0.01)
        for word in "a", None:
            stream.words.put_nowait(word)
        assert [word async for word in stream] == ["a"]
        return request

    assert outcomes(ledger, asyncio.run(read())) == [["a"]]


@pytest.mark.parametrize("leave", [lambda stream: stream.close(), list, id], ids=["closed", "exhausted", "dropped"])
def test_a_stream_that_is_left_after_a_failure_is_recorded_with_it_before_its_follow_up(ledger, model, leave):
    stream, request = start(model, Streamer("a", ConnectionError))
    next(stream)
    with pytest.raises(ConnectionError):
        next(stream)
    althing.follow_up(request, outcome="retried")
    leave(stream)
    del stream

    wait_until(lambda: len(ledger.records("--request", request)) == 2, "both records")
    call, follow_up = ledger.records("--request", request)
    assert json.loads(call["output"]) == {"output": ["a"], "error": "ConnectionError"}
    assert follow_up["kind"] == "follow_up"
    wait_until(lambda: althing.deliver() == 0 and not ledger.leases(model), "the end of the lease")


def test_a_chunk_that_an_interrupted_check_held_back_is_delivered_next(ledger, shared_model, monkeypatch):
    stream, request = start(shared_model, (word for word in "ab"))
    checks = Streamer(None, KeyboardInterrupt, *[None] * 10)
    monkeypatch.setattr(_streams.Watch, "is_due", lambda _: next(checks))
    with pytest.raises(KeyboardInterrupt):
        next(stream)
    assert list(stream) == ["a", "b"]
    assert outcomes(ledger, request) == [["a", "b"]]


def test_a_recorded_stream_delivers_nothing_more(ledger, shared_model):
    stream, request = start(shared_model, Streamer("a", StopIteration, "b"))
    assert list(stream) == ["a"]
    assert list(stream) == []
    assert outcomes(ledger, request) == [["a"]]
