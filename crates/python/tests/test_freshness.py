"""No model runs past a freshness limit, whatever `on_failure` says."""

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


def runs(model, **context):
    try:
        return althing.audited(model, **context)(lambda: True)()
    except althing.Unreachable:
        return False


def test_an_outage_ends_a_model_and_its_streams_at_the_grants_limit(ledger, wait, monkeypatch):
    monkeypatch.setattr(_streams, "INTERVAL", 0)
    limited, unlimited = granted(ledger, "--fresh-within", "1h"), granted(ledger)
    stream = althing.audited(limited)(lambda: itertools.count())()
    assert runs(unlimited)

    ledger.kill()
    assert (runs(limited), next(stream)) == (True, 0)
    wait(3_600)
    assert (runs(limited), runs(limited, ward="new"), runs(unlimited)) == (False, False, True)
    with pytest.raises(althing.Unreachable, match="at most 3600 seconds"):
        next(stream)

    ledger.start()
    assert runs(limited)
    ledger.kill()
    assert runs(limited)


def test_each_context_has_the_limit_of_its_own_grant(ledger, wait):
    model = granted(ledger, "--scope", "ward=icu", "--fresh-within", "1h")
    ledger.grant("authorize-model", model, "--scope", "ward=lab")
    assert runs(model, ward="icu") and runs(model, ward="lab")
    ledger.kill()
    wait(3_600)
    assert [runs(model, ward=ward) for ward in ("icu", "lab", "new")] == [False, True, False]


def test_the_limit_counts_from_the_servers_last_confirmation(wait):
    model = uuid4().hex
    _freshness.remember_yes(model, "query", {"fresh_within": 3_600, "staleness_seconds": 3_000}, _freshness.now())
    assert not _freshness.exceeded_limit(model, "query")
    wait(600)
    assert _freshness.exceeded_limit(model, "query")


def test_the_operators_limit_applies_during_an_outage(ledger, wait, monkeypatch):
    monkeypatch.setenv("ALTHING_MAX_STALENESS", "1h")
    asked, never_asked = granted(ledger), granted(ledger)
    assert runs(asked)
    ledger.kill()
    assert (runs(asked), runs(never_asked)) == (True, False)
    wait(3_600)
    assert not runs(asked)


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
