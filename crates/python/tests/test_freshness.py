"""No stream runs past a freshness limit, although it would otherwise outlast a short outage."""

import itertools
from uuid import uuid4

import pytest

import althing_ledger as althing
from althing_ledger import _freshness, _streams


@pytest.fixture
def wait(monkeypatch):
    """Moves the clock that limits are measured with."""

    def move(seconds):
        before = _freshness.now
        monkeypatch.setattr(_freshness, "now", lambda: before() + seconds)

    return move


def granted(ledger, *terms):
    model = f"urn:model:{uuid4().hex}"
    ledger.grant("authorize-model", model, *terms)
    return model


@pytest.mark.parametrize("set_by", ["the grant", "the operator"])
def test_an_outage_ends_a_stream_at_its_limit(ledger, wait, monkeypatch, set_by):
    monkeypatch.setattr(_streams, "INTERVAL", 0)
    unlimited = althing.audited(granted(ledger))(lambda: itertools.count())()
    if set_by == "the operator":
        monkeypatch.setenv("ALTHING_MAX_STALENESS", "1h")
    model = granted(ledger, "--fresh-within", "1h" if set_by == "the grant" else "2h")
    limited = althing.audited(model)(lambda: itertools.count())()

    ledger.kill()
    assert next(limited) == 0
    wait(3_600)
    with pytest.raises(althing.Unreachable, match="freshness limit"):
        next(limited)
    assert next(unlimited) == 0
    unlimited.close()


def test_the_limit_counts_from_the_servers_last_confirmation():
    assert _freshness.fresh_until({"fresh_within": 3_600, "staleness_seconds": 3_000}, asked_at=50) == 650


@pytest.mark.parametrize(
    ("text", "seconds"),
    [("90s", 90), ("10m", 600), (" 4H ", 14_400), ("30 days", 2_592_000), ("1 month", 2_592_000), ("", None)],
)
def test_the_operators_limit_is_read_as_the_command_reads_it(monkeypatch, text, seconds):
    monkeypatch.setenv("ALTHING_MAX_STALENESS", text)
    assert _freshness.max_staleness() == seconds


def test_a_mistyped_limit_runs_nothing(ledger, monkeypatch):
    model = granted(ledger)
    for text in ("600", "1M", "10ms", "-1h", "1.5h"):
        monkeypatch.setenv("ALTHING_MAX_STALENESS", text)
        with pytest.raises(althing.Unreachable, match="ALTHING_MAX_STALENESS: expected"):
            althing.audited(model)(pytest.fail)("it ran")
