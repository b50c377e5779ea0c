"""Streams that a framework drops in a reference cycle, in a service that is too quiet for a garbage collection."""

import subprocess
import sys
from types import SimpleNamespace
from uuid import uuid4

import pytest
from support.waiting import wait_until

import althing_ledger as althing
from althing_ledger import _collector


@pytest.mark.parametrize("reading", ["", "next(response[0])"])
def test_a_dropped_stream_is_recorded_without_a_stop(ledger, shared_model, reading):
    request = uuid4().hex
    program = f"""
import gc
import althing_ledger as althing
from althing_ledger import _collector, _leases

gc.set_threshold(0)
_leases.RENEWAL = _collector.MIN_UNREAD = 0.1
_collector.PAUSE_FACTOR = 0
response = [althing.audited({shared_model!r}, request=lambda: {request!r})(lambda: iter("ab"))()]
response.append(response)
{reading}
del response
input()
"""
    with subprocess.Popen([sys.executable, "-c", program], stdin=subprocess.PIPE) as service:
        try:
            assert len(wait_until(lambda: ledger.records("--request", request), "the record")) == 1
        finally:
            service.kill()


def test_a_stream_is_not_unread_while_its_model_works(ledger, shared_model):
    def chunks():
        yield stream._watch.hold._share.unread_since

    stream = althing.audited(shared_model)(lambda: chunks())()
    assert list(stream) == [None]


def collection_times(monkeypatch, unread_since, cost=0, is_enabled=True):
    """The seconds at which 100 seconds of renewals collect."""
    times = []
    clock = SimpleNamespace(monotonic=lambda: now, thread_time=lambda: cost * len(times))
    collector = SimpleNamespace(collect=lambda: times.append(now), isenabled=lambda: is_enabled)
    with monkeypatch.context() as patch:
        patch.setattr(_collector, "time", clock)
        patch.setattr(_collector, "gc", collector)
        subject = _collector.Collector()
        for now in range(0, 100, 5):
            subject.collect_if_due(unread_since(now))
    return times


def test_collections_for_an_idle_stream_become_rarer(monkeypatch):
    assert collection_times(monkeypatch, lambda _: [0]) == [5, 10, 20, 40, 80]


def test_slow_collections_are_rare_however_many_streams_are_dropped(monkeypatch):
    assert collection_times(monkeypatch, lambda now: [now - 5], cost=0.25) == [0, 50]


def test_nothing_is_collected_for_streams_that_are_read_or_if_the_application_forbids_it(monkeypatch):
    assert collection_times(monkeypatch, lambda now: [now - 1]) == []
    assert collection_times(monkeypatch, lambda _: [0], is_enabled=False) == []
