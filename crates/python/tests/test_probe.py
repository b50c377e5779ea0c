"""While the server hangs, calls that would run anyway don't each wait for it."""

import errno
import queue
import threading

import pytest
from support.waiting import TIMEOUT_SECONDS, wait_until

import althing_ledger as althing
from althing_ledger import _probe, _server, _transport


class Network:
    """While it hangs, a call's check times out at once, and the probe's when the test says so."""

    def __init__(self, monkeypatch):
        self.is_hung = True
        self.own_checks = 0
        self.probe_outcomes = queue.Queue()
        self._probe_attempts = queue.Queue()
        self._exchange = _server.exchange
        monkeypatch.setattr(_server, "exchange", self.exchange)

    def exchange(self, host, context, request):
        is_hung = self.is_hung
        if threading.current_thread().name == "althing-probe":
            self._probe_attempts.put(None)
            is_hung = self.probe_outcomes.get() == "timeout"
        elif "/v1/check?" in request.path:
            self.own_checks += 1
        if is_hung:
            raise TimeoutError(errno.ETIMEDOUT, "timed out")
        return self._exchange(host, context, request)

    def time_out_the_probe(self):
        self._probe_attempts.get(timeout=TIMEOUT_SECONDS)
        self.probe_outcomes.put("timeout")
        self._probe_attempts.get(timeout=TIMEOUT_SECONDS)

    def answer_the_probe(self):
        self.is_hung = False
        self.probe_outcomes.put("answer")
        wait_until(lambda: not any(thread.name == "althing-probe" for thread in threading.enumerate()), "its end")

    def is_checked(self, call):
        before = self.own_checks
        call()
        return self.own_checks > before


@pytest.fixture
def network(undisturbed, monkeypatch):
    monkeypatch.setattr(_probe, "_probes", _probe.PerProcess(dict))
    # Otherwise, the delivery of spooled records would also notice when the server returns.
    monkeypatch.setattr("althing_ledger._retry.deliver_later", lambda *_: None)
    network = Network(monkeypatch)
    yield network
    network.answer_the_probe()
    althing.deliver()


def test_calls_skip_their_check_only_while_the_probe_times_out_too(shared_model, network):
    predict = althing.audited(shared_model)(lambda: 1)
    assert network.is_checked(predict) and network.is_checked(predict)
    network.time_out_the_probe()
    assert not network.is_checked(predict)
    network.answer_the_probe()
    assert network.is_checked(predict)


def test_a_call_that_needs_an_answer_always_asks_and_its_answer_ends_the_skipping(shared_model, network):
    predict = althing.audited(shared_model)(lambda: 1)
    predict()
    network.time_out_the_probe()
    network.is_hung = False
    assert network.is_checked(althing.audited(shared_model, on_failure="raise")(lambda: 1))
    assert network.is_checked(predict)


def test_an_old_timeout_skips_no_check(shared_model, network, monkeypatch):
    predict = althing.audited(shared_model)(lambda: 1)
    predict()
    network.time_out_the_probe()
    monkeypatch.setattr(_transport, "TIMEOUT", -_probe.WAIT)
    assert network.is_checked(predict)
    monkeypatch.setattr(_transport, "TIMEOUT", 60)


def test_denials_and_freshness_limits_hold_while_checks_are_skipped(shared_model, network, monkeypatch):
    denied = althing.audited("never-approved")(pytest.fail)
    network.is_hung = False
    with pytest.raises(althing.NotAllowed):
        denied("it ran")
    network.is_hung = True
    althing.audited(shared_model)(lambda: 1)()
    network.time_out_the_probe()

    with pytest.raises(althing.Unreachable, match="stays denied.*the last checks timed out"):
        denied("it ran")
    monkeypatch.setenv("ALTHING_MAX_STALENESS", "1h")
    with pytest.raises(althing.Unreachable, match="ALTHING_MAX_STALENESS.*the last checks timed out"):
        althing.audited("never-asked")(pytest.fail)("it ran")
