"""Async calls need none of the application's threads."""

import asyncio
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from support.waiting import TIMEOUT_SECONDS, wait_until

import althing_ledger as althing
from althing_ledger import _question

pytestmark = pytest.mark.usefixtures("undisturbed")


def test_calls_and_streams_go_on_while_the_applications_pool_is_full(ledger, model, monkeypatch):
    monkeypatch.setattr("althing_ledger._streams.INTERVAL", 0)

    @althing.audited(model, request=lambda: "plain")
    async def predict():
        return "a"

    @althing.audited(model, request=lambda: "stream")
    async def chat():
        yield "b"

    async def serve():
        loop = asyncio.get_running_loop()
        loop.set_default_executor(ThreadPoolExecutor(1))
        release = threading.Event()
        blocked = loop.run_in_executor(None, release.wait, TIMEOUT_SECONDS)
        answers = [await predict()] + [chunk async for chunk in chat()]
        release.set()
        assert await blocked, "the calls waited for the application's thread"
        return answers

    assert asyncio.run(serve()) == ["a", "b"]
    assert ledger.requests(model) == ["plain", "stream"]


def test_forty_calls_wait_for_the_server_at_the_same_time(ledger, model, monkeypatch):
    all_waiting = threading.Barrier(40, timeout=TIMEOUT_SECONDS)

    def ask(*arguments, send=_question.ask):
        all_waiting.wait()
        return send(*arguments)

    @althing.audited(model)
    async def predict(case):
        return case

    async def serve():
        return await asyncio.gather(*map(predict, range(40)))

    monkeypatch.setattr(_question, "ask", ask)
    assert asyncio.run(serve()) == list(range(40))


def test_a_call_that_is_cancelled_while_its_record_waits_for_a_thread_is_recorded(ledger, model, monkeypatch):
    pool, release = ThreadPoolExecutor(1), threading.Event()
    monkeypatch.setattr("althing_ledger._pool._pools.get", lambda: pool)

    @althing.audited(model, request=lambda: "cancelled")
    async def predict():
        pool.submit(release.wait)
        asyncio.get_running_loop().call_soon(asyncio.current_task().cancel)

    async def serve():
        await asyncio.wait([asyncio.create_task(predict())])

    asyncio.run(serve())
    release.set()
    assert wait_until(lambda: ledger.requests(model), "the record") == ["cancelled"]


def test_a_call_in_an_exit_handler_is_recorded_although_pools_take_no_more_work(ledger, model):
    program = f"""
import asyncio, atexit
import althing_ledger as althing

@althing.audited({model!r}, request=lambda name: name)
async def predict(name):
    return 1

asyncio.run(predict("early"))
atexit.register(lambda: asyncio.run(predict("late")))
"""
    subprocess.run([sys.executable, "-c", program], check=True, timeout=TIMEOUT_SECONDS)
    assert althing.deliver() == 0
    assert ledger.requests(model) == ["early", "late"]
