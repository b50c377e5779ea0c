"""While the server restarts, calls wait: none fails, and none runs without a yes."""

import asyncio
import functools
import itertools
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from unittest.mock import Mock

import pytest
from conftest import AGENT
from support.waiting import TIMEOUT_SECONDS, wait_until

import althing_ledger as althing
from althing_ledger import _question, _waiting

pytestmark = pytest.mark.usefixtures("undisturbed")

RESTART_SECONDS = 5


@pytest.fixture
def long_wait(monkeypatch):
    """A busy machine can take long to start the server."""
    monkeypatch.setattr(_waiting, "WAIT", TIMEOUT_SECONDS)


@pytest.fixture
def checks(monkeypatch):
    """The checks that were sent, whether or not they were answered."""
    ask = Mock(wraps=_question.ask)
    monkeypatch.setattr(_question, "ask", ask)
    return ask


@pytest.fixture
def clock(monkeypatch):
    """The clock of waiting calls, which moves only while they sleep."""
    clock = Mock(now=0)
    clock.monotonic = lambda: clock.now
    clock.sleep = lambda seconds: setattr(clock, "now", clock.now + seconds)
    monkeypatch.setattr(_waiting, "time", clock)
    return clock


@pytest.mark.parametrize("how", [signal.SIGTERM, signal.SIGKILL])
def test_no_call_of_a_busy_service_fails_or_runs_unchecked_during_a_restart(ledger, model, long_wait, monkeypatch, how):
    ran, yeses, is_over = [], [], threading.Event()

    def ask(method, target, send=_question.ask):
        answer = send(method, target)
        if answer["allowed"]:
            yeses.append(target.rpartition("case%3D")[2])
        return answer

    def work(case):
        ran.append(case)

    async def work_async(case):
        ran.append(case)

    monkeypatch.setattr(_question, "ask", ask)
    guard = althing.audited(model, request=lambda case: case, case=lambda case: case)

    def cases(client):
        return itertools.takewhile(lambda _: not is_over.is_set(), (f"{client}-{n}" for n in itertools.count()))

    def call_plainly(client):
        for case in cases(f"plain{client}"):
            guard(work)(case)
            time.sleep(0.01)

    async def call_async(client):
        for case in cases(f"async{client}"):
            await guard(work_async)(case)
            await asyncio.sleep(0.01)

    async def serve():
        await asyncio.gather(*map(call_async, range(4)))

    def wait_for_calls():
        expected = len(ran) + 100
        wait_until(lambda: len(ran) >= expected or any(client.done() for client in clients), "more calls")

    with ThreadPoolExecutor(5) as pool:
        clients = [pool.submit(asyncio.run, serve()), *(pool.submit(call_plainly, client) for client in range(4))]
        try:
            wait_for_calls()
            ledger.kill(how)
            time.sleep(RESTART_SECONDS)
            ledger.start()
            wait_for_calls()
        finally:
            is_over.set()
    assert [client.exception() for client in clients] == [None] * len(clients)
    assert sorted(ran) == sorted(yeses)
    wait_until(lambda: althing.deliver() == 0, "the delivery")
    assert ledger.requests(model) == sorted(ran)


def test_calls_wait_only_until_ten_seconds_after_the_first_failure(ledger, shared_model, clock):
    predict = althing.audited(shared_model)(lambda: 1)

    def seconds_until_it_fails(call=predict):
        started = clock.now
        with pytest.raises(althing.Unreachable):
            call()
        return pytest.approx(clock.now - started)

    ledger.kill()
    assert seconds_until_it_fails(althing.audited(shared_model, on_failure="raise")(pytest.fail)) == 0
    clock.now += 4
    assert seconds_until_it_fails() == 6
    assert seconds_until_it_fails() == 0

    ledger.start()
    assert predict() == 1
    ledger.kill()
    assert seconds_until_it_fails(althing.allowed(AGENT, tool="refill").__enter__) == 10


def test_a_failure_that_is_noticed_after_the_deadline_is_not_the_last_attempt(ledger, shared_model, clock, checks):
    def fail_slowly(*_):
        clock.now += 6
        if clock.now > _waiting.WAIT + 6:
            checks.side_effect = None
        raise althing.Unreachable

    checks.side_effect = fail_slowly
    assert althing.audited(shared_model)(lambda: 1)() == 1


def test_a_waiting_call_obeys_a_stop_that_passed_during_the_outage(ledger, model, long_wait, checks):
    ledger.kill()
    with ThreadPoolExecutor(1) as pool:
        call = pool.submit(althing.audited(model)(pytest.fail), "it ran")
        wait_until(lambda: checks.call_count > 1, "a second attempt")
        ledger.grant("revoke-model", f"urn:model:{model}")
        ledger.start()
    assert type(call.exception()) is althing.NotAllowed


async def answer():
    return 1


async def answers():
    yield 1


def awaited(guard):
    return guard(answer)


def streamed(guard):
    async def read():
        [chunk] = [chunk async for chunk in guard(answers)()]
        return chunk

    return read


def hidden_by_a_decorator(guard):
    return guard(functools.wraps(answer)(lambda: answer()))


def returned_before(guard):
    predict = guard(lambda: answer())
    asyncio.run(predict())
    return predict


@pytest.mark.parametrize("form", [awaited, streamed, hidden_by_a_decorator, returned_before])
def test_an_async_call_waits_without_blocking_its_loop(ledger, shared_model, long_wait, checks, form):
    predict = form(althing.audited(shared_model))
    ledger.kill()
    checks.reset_mock()

    async def restart():
        while checks.call_count < 3:
            await asyncio.sleep(0.01)
        ledger.start()

    async def serve():
        restarting = asyncio.create_task(restart())  # It can run only while the call leaves the loop free.
        result = await predict()
        await restarting
        return result

    assert asyncio.run(serve()) == 1


def test_a_cancelled_call_stops_waiting_and_never_runs(ledger, shared_model, long_wait):
    @althing.audited(shared_model)
    async def predict():
        pytest.fail("it ran")

    ledger.kill()
    with pytest.raises(asyncio.TimeoutError):
        asyncio.run(asyncio.wait_for(predict(), 0.2))


def test_the_callers_alarm_interrupts_the_wait(ledger, shared_model, long_wait):
    def ring(*_):
        raise TimeoutError("my deadline")

    ledger.kill()
    previous = signal.signal(signal.SIGALRM, ring)
    try:
        with pytest.raises(TimeoutError, match="my deadline"):
            signal.setitimer(signal.ITIMER_REAL, 0.2)
            althing.audited(shared_model)(pytest.fail)("it ran")
    finally:
        signal.signal(signal.SIGALRM, previous)


def test_an_outage_is_logged_once(ledger, shared_model, clock, caplog):
    ledger.kill()
    for _ in range(2):
        with suppress(althing.Unreachable):
            althing.audited(shared_model)(pytest.fail)("it ran")
    assert sum("No call starts" in message for message in caplog.messages) == 1
