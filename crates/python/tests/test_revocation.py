"""A revoked model stays stopped, in outages and in running streams."""

import asyncio
import inspect
import io
import itertools
import json
import os
import subprocess
import sys
import time
from hashlib import sha256
from unittest.mock import Mock

import numpy as np
import pytest
from support.waiting import wait_until

import althing_ledger as althing
from althing_ledger import _question, _server, _streams


def revoke(ledger, model):
    ledger.grant("revoke-model", f"urn:model:{model}")


def assert_denied(model, **context):
    with pytest.raises(althing.NotAllowed):
        althing.audited(model, **context)(pytest.fail)("it ran")


def outputs(ledger, model):
    records = ledger.records("--subject", f"urn:model:{model}")
    return [json.loads(record["output"]) for record in records if record["kind"] == "prediction"]


def test_no_model_runs_while_the_server_is_down(ledger, model, shared_model, no_wait):
    assert althing.audited(shared_model)(lambda: 1)() == 1
    ledger.kill()
    revoke(ledger, model)
    for name in (model, shared_model, "never-approved"):
        with pytest.raises(althing.Unreachable):
            althing.audited(name)(pytest.fail)("it ran")


def test_a_rejected_token_never_runs_the_model(ledger, model, monkeypatch):
    wrong_scope = ledger.cli.run("token", "create", "submitter", "--scope", "submit")["secret"]
    for token, status in (("unknown", "401"), (wrong_scope, "403")):
        monkeypatch.setenv("ALTHING_TOKEN", token)
        with pytest.raises(althing.Unreachable, match=f"status {status}"):
            althing.audited(model)(pytest.fail)("it ran")


def test_a_malformed_setting_is_named(ledger, model, monkeypatch):
    monkeypatch.setattr("socket.socket", lambda *_: pytest.fail("it connected"))
    urls = [("ALTHING_URL", url) for url in ("http://", f"ftp://{ledger.address}", f"http://{ledger.address}x")]
    for name, value in [*urls, ("ALTHING_TOKEN", "“secret”"), ("ALTHING_TOKEN", "id\nsecret")]:
        with monkeypatch.context() as changed:
            changed.setenv(name, value)
            with pytest.raises(althing.Unreachable, match=name) as refused:
                althing.audited(model)(pytest.fail)("it ran")
            assert "secret" not in str(refused.value)


def test_a_denial_delivers_the_spool(ledger, model):
    althing.audited(model)(lambda: ledger.kill() or 7)()
    revoke(ledger, model)
    ledger.start()
    assert_denied(model)
    deadline = time.monotonic() + 60
    while outputs(ledger, model) != [7]:
        assert time.monotonic() < deadline


def generator(chunks, closed):
    try:
        yield from chunks
    finally:
        closed.append(True)


async def async_generator(chunks, closed):
    try:
        for chunk in chunks:
            yield chunk
    finally:
        closed.append(True)


def returned(chunks, closed):
    return generator(chunks, closed)


async def async_returned(chunks, closed):
    return async_generator(chunks, closed)


def returned_coroutine(chunks, closed):
    return async_returned(chunks, closed)


async def consume(stream, receive):
    stream = await stream if inspect.iscoroutine(stream) else stream
    if inspect.isasyncgen(stream):
        async for chunk in stream:
            receive(chunk)
    else:
        for chunk in stream:
            receive(chunk)


@pytest.mark.parametrize("function", [generator, async_generator, returned, async_returned, returned_coroutine])
def test_a_stream_is_recorded_and_cut_by_a_revocation(ledger, model, function):
    stream, received, closed = althing.audited(model, on_failure="raise")(function), [], []
    assert inspect.isgeneratorfunction(stream) == inspect.isgeneratorfunction(function)
    asyncio.run(consume(stream("ab", []), received.append))
    assert received == ["a", "b"]

    def receive(chunk):
        if chunk == 1:
            revoke(ledger, model)
            time.sleep(2 * _streams.INTERVAL)

    with pytest.raises(althing.NotAllowed):
        asyncio.run(consume(stream(range(9), closed), receive))
    assert closed
    assert outputs(ledger, model) == [["a", "b"], {"output": [0, 1], "error": "NotAllowed"}]


def test_a_returned_coroutine_is_checked_and_recorded_when_it_is_awaited(ledger, model):
    async def double(number):
        return 2 * number

    predict = althing.audited(model)(lambda number: double(number))
    early, late = predict(1), predict(2)
    assert asyncio.run(early) == 2
    revoke(ledger, model)
    with pytest.raises(althing.NotAllowed):
        asyncio.run(late)
    assert outputs(ledger, model) == [2]


def test_a_stream_survives_only_a_short_outage(ledger, model, monkeypatch):
    monkeypatch.setattr(_streams, "INTERVAL", 0)
    count = althing.audited(model)(lambda: itertools.count())
    early, late = count(), count()
    ledger.kill()
    assert next(early) == 0
    early.close()
    monkeypatch.setattr(_streams, "TOLERANCE", 0)
    with pytest.raises(althing.Unreachable):
        next(late)


def test_a_stream_is_cut_at_once_if_the_server_cannot_decide(ledger, shared_model, monkeypatch):
    monkeypatch.setattr(_streams, "INTERVAL", 0)
    stream = althing.audited(shared_model)(lambda: itertools.count())()
    monkeypatch.setattr(_question, "ask", Mock(side_effect=_server.Undecided))
    with pytest.raises(althing.Unreachable):
        next(stream)


def test_abandoned_and_long_streams_are_recorded_and_files_stay_files(ledger, model):
    assert next(althing.audited(model)(returned)("ab", [])) == "a"
    wait_until(lambda: outputs(ledger, model), "the record of the abandoned stream")
    chunks = list(althing.audited(model)(lambda: iter(["x" * 300_000] * 2))())
    assert outputs(ledger, model) == [["a"], {"output_sha256": sha256(json.dumps(chunks).encode()).hexdigest()}]
    image = io.BytesIO(b"png")
    assert althing.audited(model)(lambda: image)() is image


def test_an_array_is_returned_whole_and_recorded_as_a_summary(ledger, model):
    mask = np.array([[0.0, 0.5], [0.5, 1.0]], dtype=np.float32)
    assert althing.audited(model, record_as=althing.summarize_array)(lambda: mask)() is mask
    identity = {"shape": [2, 2], "dtype": "float32", "sha256": sha256(mask.tobytes()).hexdigest()}
    assert outputs(ledger, model) == [identity | {"mean_confidence": 0.5, "positive_fraction": 0.25, "threshold": 0.5}]
    assert althing.summarize_array(mask, threshold=0.1)["positive_fraction"] == 0.75
    assert althing.summarize_array(np.array([]))["mean_confidence"] is None
    assert althing.summarize_array({"tonnes": 12}) == {"tonnes": 12}


def await_outcome(ledger, expected):
    def outcome():
        members = ledger.cli.run("status")["confirmations"][0]["members"]
        return max((member["running"], member["stopped"]) for member in members)

    wait_until(lambda: outcome() == expected, f"{expected} running and stopped", timeout=60)


def await_lease(ledger, model):
    return wait_until(lambda: ledger.leases(model), "a lease", timeout=60)[0]


def test_a_stream_is_still_running_until_it_is_cut(ledger, model):
    stream = althing.audited(model, ward=7)(lambda: itertools.count())()
    lease = await_lease(ledger, model)
    assert (lease["point"], lease["context"], bool(lease["grant"])) == ("python", {"ward": "7"}, True)
    revoke(ledger, model)
    await_outcome(ledger, (1, 0))
    with pytest.raises(althing.NotAllowed):
        list(stream)
    await_outcome(ledger, (1, 1))
    events = [json.loads(record["output"]) for record in ledger.records("--subject", f"urn:model:{model}")]
    assert [bool(event["decision"]) for event in events if event.get("event") == "stopped"] == [True]


def test_a_stream_that_was_revoked_before_it_was_returned_delivers_nothing(ledger, model):
    @althing.audited(model)
    def slow():
        revoke(ledger, model)
        time.sleep(_streams.INTERVAL)
        return iter("ab")

    with pytest.raises(althing.NotAllowed):
        next(slow())


def test_the_next_process_ends_the_lease_of_one_that_died(ledger, model):
    program = f"import althing_ledger as a; a.audited({model!r})(lambda: input())()"
    with subprocess.Popen([sys.executable, "-c", program], stdin=subprocess.PIPE) as other:
        await_lease(ledger, model)
        revoke(ledger, model)
        other.kill()
    await_outcome(ledger, (1, 0))
    assert_denied(model)
    await_outcome(ledger, (1, 1))


def test_the_lease_of_a_stream_expires_but_not_that_of_a_plain_call(ledger, model):
    program = f"""
import althing_ledger as a
stream = a.audited({model!r}, work="stream")(lambda: iter('ab'))()
a.audited({model!r}, work="call")(lambda: input())()
"""

    with subprocess.Popen([sys.executable, "-c", program], stdin=subprocess.PIPE) as other:
        deadline = time.monotonic() + 60
        while len(ledger.leases(model)) < 2:
            assert time.monotonic() < deadline
        other.kill()

    for file in ledger.directory.rglob("leases-v1/*.open"):
        if model in file.read_text():
            os.utime(file, (time.time() - 30 - 20,) * 2)
    [lease] = ledger.leases(model)
    assert (lease["context"], lease["lost"], lease["expires_at"]) == ({"work": "call"}, True, None)
