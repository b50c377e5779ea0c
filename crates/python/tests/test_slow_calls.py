"""A plain call or `with` block that takes a while holds a lease, so that a stop's confirmation waits for it."""

import asyncio
import json
import threading
import time
from datetime import datetime, timezone

import pytest
from conftest import AGENT
from support.waiting import TIMEOUT_SECONDS, wait_until

import althing_ledger as althing
from althing_ledger import _leases, _server, _slow_calls, _spool, _watchlist, _worker


@pytest.fixture(autouse=True)
def nothing_blocks(undisturbed, monkeypatch):
    monkeypatch.setattr(_slow_calls, "_blocking", set())
    monkeypatch.setattr(_watchlist, "watchlists", _watchlist.PerProcess(_watchlist.Watchlist))
    monkeypatch.setattr(_slow_calls, "SENDING_TIMEOUT", TIMEOUT_SECONDS)


@pytest.fixture
def sent(monkeypatch):
    """Each lease that was sent, once the server has answered."""
    leases = []

    def ask(method, target, line):
        answer = _server.ask(method, target, line)
        if target == _server.LEASES:
            leases.extend(json.loads(line)["leases"])
        return answer

    monkeypatch.setattr(_leases, "ask", ask)
    monkeypatch.setattr(_spool, "ask", ask)
    return leases


def plain(model, work):
    althing.audited(model)(work)()


def coroutine(model, work):
    async def predict():
        await asyncio.to_thread(work)

    asyncio.run(althing.audited(model)(predict)())


def block(_, work):
    with althing.allowed(AGENT, tool="refill", amount=1):
        work()


def failing(model, work):
    with pytest.raises(ZeroDivisionError):
        althing.audited(model)(lambda: work() or 1 / 0)()


@pytest.mark.parametrize("call", [plain, coroutine, block, failing])
def test_a_slow_call_holds_a_lease_without_a_term_until_it_ends(ledger, shared_model, sent, call):
    subject = AGENT if call is block else shared_model
    call(shared_model, lambda: wait_until(lambda: ledger.leases(subject), "the lease") and None)
    assert ledger.leases(subject) == []
    assert not any("term_ms" in lease for lease in sent)


def test_a_quick_call_sends_no_lease(ledger, shared_model, sent, monkeypatch):
    monkeypatch.setattr(_watchlist, "SLOW", TIMEOUT_SECONDS)
    plain(shared_model, lambda: None)
    coroutine(shared_model, lambda: None)
    _worker.hand_over(_leases.send_new_leases).wait(TIMEOUT_SECONDS)
    assert sent == []


def test_a_stop_is_confirmed_only_once_the_call_has_returned_its_result(ledger, model):
    def outcomes():
        stops = [stop for stop in ledger.cli.run("status")["confirmations"] if model in json.dumps(stop)]
        return {member["outcome"] for stop in stops for member in stop["members"]}

    @althing.audited(model, request=lambda: "outlives")
    def predict():
        wait_until(lambda: ledger.leases(model), "the lease")
        ledger.grant("revoke-model", f"urn:model:{model}")
        wait_until(lambda: "still-running" in outcomes(), "a report of the call")
        return "an answer"

    assert predict() == "an answer"
    wait_until(lambda: "stopped" in outcomes(), "the confirmation")
    [record] = ledger.records("--request", "outlives")
    assert record["judgement"]["reason"] == "granted"


def test_after_a_call_that_held_the_gil_calls_send_their_lease_first_until_one_is_quick(
    ledger, shared_model, sent, monkeypatch
):
    monkeypatch.setattr(_watchlist.Watchlist, "_notify_slow", lambda _: None)  # As if it could never run.
    midway = althing.audited(shared_model)(lambda: [time.sleep(0.4), datetime.now(timezone.utc), time.sleep(0.4)][1])()
    assert sent[-1]["started_at"] < midway.strftime(_server.TIME_FORMAT) < sent[-1]["end"]["at"]

    monkeypatch.setattr(_watchlist, "SLOW", TIMEOUT_SECONDS)
    _worker.hand_over(_leases.send_new_leases).wait(TIMEOUT_SECONDS)
    sent.clear()
    assert althing.audited(shared_model)(lambda: [lease["end"] for lease in sent][:1])() == [None]
    assert althing.audited(shared_model)(lambda: ledger.leases(shared_model))() == []


def test_a_stream_takes_over_from_the_slow_call_that_returns_it(ledger, shared_model, sent):
    @althing.audited(shared_model, on_failure="raise")
    def chat():
        wait_until(lambda: sent, "the call's lease")
        return iter("ab")

    stream = chat()
    wait_until(lambda: any(lease["end"] for lease in sent), "the end of the call's lease")
    before_the_end = sent[: [bool(lease["end"]) for lease in sent].index(True)]
    assert any("term_ms" in lease for lease in before_the_end)
    stream.close()


def test_a_call_that_is_cancelled_as_it_takes_its_lease_leaves_none(ledger, shared_model, sent, monkeypatch):
    _slow_calls._blocking.add(f"urn:model:{shared_model}")
    is_taking, is_cancelled = threading.Event(), threading.Event()

    def hold(*arguments):
        is_taking.set()
        is_cancelled.wait()
        return _leases.Hold(*arguments)

    monkeypatch.setattr(_slow_calls, "Hold", hold)
    call = althing.Call(shared_model, "model", {}, "raise")  # It stays referenced, as by a traceback.

    async def cancel():
        entering = asyncio.create_task(call.__aenter__())
        await asyncio.to_thread(is_taking.wait)
        entering.cancel()
        await asyncio.wait([entering])

    asyncio.run(cancel())
    is_cancelled.set()
    wait_until(lambda: any(lease["end"] for lease in sent), "the end of the lease")
    assert ledger.leases(shared_model) == []


def test_the_lease_of_a_call_that_outlasts_its_ledger_ends_at_the_next_use(machine):
    def leases():
        return machine.run("leases", "--ledger", machine.ledger)["leases"]

    @althing.audited("chat")
    def predict():
        wait_until(leases, "the lease")
        althing.use_ledger(None)

    althing.init_ledger(machine.ledger, model="chat")
    predict()
    althing.use_ledger(machine.ledger)
    althing.deliver()
    assert leases() == []


def test_a_stream_that_finishes_costs_no_note_of_its_events(machine):
    althing.init_ledger(machine.ledger, model="forest")
    assert list(althing.audited("forest")(lambda: iter("ab"))()) == ["a", "b"]
    machine.run("status")
    assert list(machine.ledger.glob("leases-v1/*.ended"))
    assert json.loads((machine.ledger / "confirming.json").read_text())["content"]["recorded"] == {}
