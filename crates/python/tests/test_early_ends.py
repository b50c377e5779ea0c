"""Calls that are abandoned, cancelled or still open when their process ends. test_stress.py adds random faults."""

import asyncio
import gc
import itertools
import json
import os
import signal
import subprocess
import sys
import threading
from contextlib import contextmanager
from uuid import uuid4

import pytest
from conftest import AGENT
from support.waiting import TIMEOUT_SECONDS, wait_until

import althing_ledger as althing
from althing_ledger import _server, _worker


def stream(model, request, **options):
    return althing.audited(model, request=lambda: request, **options)(lambda: itertools.count())()


def assert_recorded(ledger, model, *requests):
    wait_until(lambda: althing.deliver() == 0 and len(ledger.requests(model)) >= len(requests), "the records")
    assert ledger.requests(model) == sorted(requests)
    wait_until(lambda: althing.deliver() == 0 and not ledger.leases(model), "the end of the leases")


@contextmanager
def busy_worker():
    has_begun, release = threading.Event(), threading.Event()

    def block():
        has_begun.set()
        release.wait()

    _worker.hand_over(block)
    assert has_begun.wait(TIMEOUT_SECONDS)
    try:
        yield
    finally:
        release.set()


ENDINGS = {
    "exit": ("", 0),
    "signal after the shutdown hook": ("althing.use_ledger(None); signal.raise_signal(15)", -signal.SIGTERM),
}


@pytest.mark.parametrize("ending", ENDINGS)
def test_a_stream_that_is_open_when_its_process_ends_is_recorded_once(ledger, model, monkeypatch, ending):
    monkeypatch.setenv("ALTHING_URL", f"http://localhost:{ledger.port}")  # Looking up a name takes a thread.
    last_line, code = ENDINGS[ending]
    program = f"""
import signal
import althing_ledger as althing

@althing.audited({model!r}, request=lambda: "open")
def chat():
    yield from "ab"

answer = chat()
next(answer)
{last_line}
"""
    ended = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, timeout=TIMEOUT_SECONDS)
    assert ended.returncode == code
    assert "Traceback" not in ended.stderr
    assert_recorded(ledger, model, "open")


def test_a_forked_child_leaves_the_record_of_an_inherited_stream_to_its_parent(ledger, model):
    inherited = stream(model, "inherited")
    if not (child := os.fork()):
        inherited.close()
        os._exit(0)
    os.waitpid(child, 0)
    next(inherited)
    inherited.close()
    assert_recorded(ledger, model, "inherited")


def test_a_stream_is_cut_when_its_ledger_is_left_but_not_when_it_is_chosen_again(machine):
    althing.init_ledger(machine.ledger, model="chat")
    running = stream("chat", "running")
    althing.use_ledger(machine.ledger)
    assert next(running) == 0
    althing.use_ledger(None)
    with pytest.raises(althing.NotAllowed, match="left its ledger"):
        next(running)
    [record] = machine.lines("records", "find", "--ledger", machine.ledger, "--request", "running")
    assert json.loads(record["output"]) == {"output": [0], "error": "NotAllowed"}


def test_finalizers_that_hold_up_the_worker_wait_for_it_only_once(ledger, model, monkeypatch):
    monkeypatch.setattr("althing_ledger._transcripts.BRIEF_TIMEOUT", 1)
    requests = [f"left-{number}" for number in range(5)]
    streams = [stream(model, request) for request in requests]
    deadlines = []

    def wait_until_deadline(job, deadline, wait=_worker.Job.wait_until):
        deadlines.append(deadline)
        wait(job, deadline)

    with busy_worker(), monkeypatch.context() as patch:
        patch.setattr(_worker.Job, "wait_until", wait_until_deadline)
        streams.clear()
        assert ledger.requests(model) == []
    assert len(set(deadlines)) == 1
    assert_recorded(ledger, model, *requests)


def test_a_stream_that_starts_as_the_last_one_ends_has_a_lease(ledger, model):
    started = []

    class Holds(set):
        def __bool__(self):
            """Starts a stream just after the lease was found to have no holds."""
            has_holds = len(self) > 0
            if not started:
                started.append(stream(model, "second"))
            return has_holds

    first = stream(model, "first")
    lease = first._watch.hold._lease
    lease.holds = Holds(lease.holds)
    first.close()
    wait_until(lambda: ledger.requests(model), "the first record")
    assert wait_until(lambda: ledger.leases(model), "a lease")
    started[0].close()
    assert_recorded(ledger, model, "first", "second")


def test_a_stream_is_finalized_although_its_call_refers_to_it(ledger, model):
    class Session:
        def convert(self, chunk):
            return chunk

    session = Session()
    session.stream = stream(model, "cyclic", record_as=session.convert)
    del session
    gc.collect()
    assert_recorded(ledger, model, "cyclic")


def test_a_block_in_an_abandoned_generator_is_recorded_by_the_worker(ledger, undisturbed, monkeypatch):
    monkeypatch.setattr(althing, "CLOSE_TIMEOUT", 0)

    def steps():
        with althing.allowed(AGENT, tool="refill", request="in a generator"):
            yield

    with busy_worker():
        next(steps())
        assert ledger.records("--request", "in a generator") == []
    wait_until(lambda: ledger.records("--request", "in a generator"), "the record")


def test_a_block_in_a_generator_that_is_open_at_exit_is_recorded(ledger, monkeypatch):
    monkeypatch.setenv("ALTHING_URL", f"http://localhost:{ledger.port}")
    program = f"""
import althing_ledger as althing
from althing_ledger import _transport

_transport.TIMEOUT = 60

def steps():
    with althing.allowed({AGENT!r}, tool="refill", request="open at exit"):
        yield

unfinished = steps()
next(unfinished)
"""
    subprocess.run([sys.executable, "-c", program], check=True, timeout=TIMEOUT_SECONDS)
    assert len(ledger.records("--request", "open at exit")) == 1


def test_a_follow_up_does_not_overtake_its_cancelled_call(ledger, model, monkeypatch):
    monkeypatch.setattr("althing_ledger._follow_ups.CLOSE_TIMEOUT", 0)

    @althing.audited(model, request=lambda: model)
    async def predict():
        asyncio.current_task().cancel()
        await asyncio.sleep(0)

    with busy_worker():
        with pytest.raises(asyncio.CancelledError):
            asyncio.run(predict())
        althing.follow_up(model, outcome="too slow")
    wait_until(lambda: althing.deliver() == 0 and len(ledger.records("--request", model)) == 2, "both records")
    assert [record["kind"] for record in ledger.records("--request", model)] == ["prediction", "follow_up"]


def test_early_ends_do_not_each_wait_for_a_hung_server(ledger, model, monkeypatch, tmp_path):
    requests = [f"left-{number}" for number in range(10)]
    streams = [stream(model, request) for request in requests]
    attempts = []

    def exchange(host, context, request, send=_server.exchange):
        if _worker.is_worker() and "/records/" in request.path:
            attempts.append(request)
        return send(host, context, request)

    monkeypatch.setattr(_server, "exchange", exchange)
    ledger.server.send_signal(signal.SIGSTOP)
    streams.clear()
    _worker.wait_for_jobs(TIMEOUT_SECONDS)
    assert len(list(tmp_path.glob("spool/*/waiting/[0-9]*"))) == len(requests)
    ledger.server.send_signal(signal.SIGCONT)
    assert len(attempts) < len(requests)
    assert_recorded(ledger, model, *requests)


def test_a_lease_that_the_server_refuses_does_not_cost_another_its_renewal(ledger, model):
    with busy_worker():  # The two leases are then sent together.
        refused = stream(model, "refused", team="a")
        refused._watch.hold._lease._fields["machine"] = "too long" * 100
        ordinary = stream(model, "ordinary")
    assert [lease["context"] for lease in wait_until(lambda: ledger.leases(model), "a lease")] == [{}]
    refused.close()
    ordinary.close()


def close_early(model, request, start_outage):
    left = stream(model, request, on_failure="raise")
    start_outage()
    with pytest.raises(althing.NotRecorded):
        left.close()


def cancel(model, request, start_outage):
    @althing.audited(model, request=lambda: request, on_failure="raise")
    async def predict():
        start_outage()
        asyncio.current_task().cancel()
        await asyncio.sleep(0)

    with pytest.raises(asyncio.CancelledError):
        asyncio.run(predict())


def cancel_while_recording(model, request, start_outage):
    is_cancelled = threading.Event()

    async def serve():
        task = asyncio.current_task()

        def record_as(result):
            task.get_loop().call_soon_threadsafe(task.cancel)
            is_cancelled.wait(TIMEOUT_SECONDS)
            return result

        @althing.audited(model, request=lambda: request, on_failure="raise", record_as=record_as)
        async def predict():
            start_outage()

        await predict()

    with pytest.raises(asyncio.CancelledError):
        asyncio.run(serve())
    is_cancelled.set()


@pytest.mark.parametrize("leave", [close_early, cancel, cancel_while_recording])
@pytest.mark.parametrize("is_lost", [False, True])
def test_only_a_lost_record_is_logged_as_an_error(
    ledger, shared_model, undisturbed, monkeypatch, caplog, leave, is_lost
):
    request = uuid4().hex
    monkeypatch.setattr("althing_ledger._transcripts.CLOSE_TIMEOUT", TIMEOUT_SECONDS)

    def fill_disk(*_):
        raise OSError("the disk is full")

    if is_lost:
        monkeypatch.setattr("althing_ledger._spool._check_reserve", fill_disk)

    def levels():
        expected = "the record is lost" if is_lost else "the record waits"
        return [record.levelname for record in caplog.records if expected in record.getMessage()]

    leave(shared_model, request, ledger.kill)
    assert wait_until(levels, "the log line") == ["ERROR" if is_lost else "WARNING"]
    if not is_lost:
        ledger.start()
        assert althing.deliver() == 0
        assert len(ledger.records("--request", request)) == 1
