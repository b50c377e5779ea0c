"""A record is dated by the yes that let its call start, and repeats that answer."""

import json
import time

import pytest
from conftest import AGENT

import althing_ledger as althing
from althing_ledger import _question, _spool, _streams

pytestmark = pytest.mark.usefixtures("undisturbed")


@pytest.fixture
def answers(monkeypatch):
    """The server's answers to checks."""
    seen = []
    send = _question.Question._send
    monkeypatch.setattr(_question.Question, "_send", lambda *arguments: seen.append(send(*arguments)) or seen[-1])
    return seen


@pytest.fixture
def posted(monkeypatch):
    """The target and the row of each record that was sent."""
    seen = []
    ask = _spool.ask

    def note(method, target, line):
        seen.append((target, json.loads(line)))
        return ask(method, target, line)

    monkeypatch.setattr(_spool, "ask", note)
    return seen


def plain(model, request):
    althing.audited(model, request=lambda: request)(lambda: 1)()


def stream(model, request):
    list(althing.audited(model, request=lambda: request)(lambda: iter("abc"))())


def block(_, request):
    with althing.allowed(AGENT, request=request, tool="refill", amount=1):
        pass


@pytest.mark.parametrize("call", [plain, stream, block])
def test_a_call_is_dated_by_its_first_yes_whatever_the_clock_says(ledger, shared_model, answers, monkeypatch, call):
    request = f"dated-{call.__name__}"
    monkeypatch.setattr(_streams, "INTERVAL", 0)
    with monkeypatch.context() as patch:
        patch.setattr(time, "time", lambda: 1_000_000_000.0)
        call(shared_model, request)
    [record] = ledger.records("--request", request)
    assert (record["happened_at"], record["judgement"]["reason"]) == (answers[0]["at"], "granted")


def test_the_answer_is_sent_but_not_stored(ledger, shared_model, answers, posted):
    plain(shared_model, "answered")
    [(target, row)] = posted
    assert row["althing_answer"] == {name: answers[0][name] for name in ("as_of_seq", "at", "grant", "overridden")}
    assert "&drop=althing_answer" in target
    [record] = ledger.records("--request", "answered")
    assert "althing_answer" not in json.dumps(record)
