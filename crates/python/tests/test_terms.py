"""A stream delivers nothing beyond its lease's term, because the server then counts it as ended."""

import itertools
import time

import pytest
from support.waiting import TIMEOUT_SECONDS

import althing_ledger as althing
from althing_ledger import _leases, _question, _streams, _worker
from althing_ledger._leases import TOLERANCE


class Clock:
    """Moves only when a test says so."""

    def __init__(self):
        self.now = time.monotonic()

    def monotonic(self):
        return self.now

    def __getattr__(self, name):
        return getattr(time, name)


@pytest.fixture
def clock(undisturbed, monkeypatch):
    clock = Clock()
    for module in (_leases, _question, _streams):
        monkeypatch.setattr(module, "time", clock)
    yield clock
    althing.use_ledger(None)
    _leases._open.get()._next_renewal = 0  # It was set by this clock.


def hang(monkeypatch, clock):
    def time_out(*_):
        clock.now += 2
        raise althing.Unreachable("timed out")

    monkeypatch.setattr(_question, "ask", time_out)


@pytest.mark.parametrize("chunk_seconds", [0.1, 1, 7, 25])
def test_a_hung_server_does_not_extend_the_term(shared_model, clock, monkeypatch, chunk_seconds):
    monkeypatch.setattr(_leases, "_send", lambda _: None)

    @althing.audited(shared_model, on_failure="raise")
    def chat():
        hang(monkeypatch, clock)
        while True:
            clock.now += chunk_seconds
            yield clock.now

    started = clock.now
    delivered_after = []
    with pytest.raises(althing.Unreachable):
        for _ in chat():
            delivered_after.append(clock.now - started)
    assert delivered_after[-1] < TOLERANCE <= clock.now - started


def test_a_slow_stream_survives_a_short_outage_if_its_lease_was_renewed(shared_model, clock, monkeypatch):
    stream = althing.audited(shared_model, on_failure="raise")(lambda: itertools.count())()
    clock.now += 2 * TOLERANCE
    _worker.hand_over(lambda: _leases._renew([stream._watch.hold._lease]))
    _worker.wait_for_jobs(TIMEOUT_SECONDS)
    hang(monkeypatch, clock)
    assert next(stream) == 0
    clock.now += TOLERANCE
    with pytest.raises(althing.Unreachable):
        next(stream)
