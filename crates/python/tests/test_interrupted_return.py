"""An interrupt between a function's return of a stream and its caller's receipt of it."""

import gc

import pytest
from conftest import MODEL
from support.waiting import wait_until

import althing_ledger as althing
from althing_ledger import _leases


def test_the_call_is_recorded_once_although_its_stream_is_abandoned(ledger, monkeypatch):
    def interrupt(_):
        raise KeyboardInterrupt

    @althing.audited(MODEL, request=lambda: "interrupted-return", version="4.0", environment="prod")
    def predict():
        return iter([1, 2])

    with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):
        patch.setattr(_leases.Hold, "note_unread", interrupt)
        predict()
    gc.collect()
    assert althing.deliver() == 0

    [record] = ledger.records("--request", "interrupted-return")
    assert "KeyboardInterrupt" in str(record["output"])


def test_the_call_is_recorded_once_although_its_stream_is_finalized_first(ledger, shared_model, monkeypatch):
    def drop_and_interrupt(*arguments, guard=althing.guarded):
        guard(*arguments)
        wait_until(lambda: ledger.records("--request", "dropped-return"), "the stream's record")
        raise KeyboardInterrupt

    monkeypatch.setattr(althing, "guarded", drop_and_interrupt)
    with pytest.raises(KeyboardInterrupt):
        althing.audited(shared_model, request=lambda: "dropped-return")(lambda: iter([1, 2]))()
    assert althing.deliver() == 0
    assert len(ledger.records("--request", "dropped-return")) == 1
