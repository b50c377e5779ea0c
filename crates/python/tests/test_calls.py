"""Calls that are allowed and recorded, against a real server."""

import asyncio
import json
import signal
import math
import socket
import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from datetime import datetime
from hashlib import sha256
from operator import itemgetter
from uuid import uuid4

import numpy as np
import pandas as pd
import pytest
from conftest import AGENT, MODEL
from sklearn.linear_model import LogisticRegression

import althing_ledger as althing
from althing_ledger import _spool
from althing_ledger._values import LONGEST, to_json

prod = {"version": "4.0", "environment": "prod"}


def output(record):
    return json.loads(record["output"])


def test_a_model_of_scikit_learn_answers_as_before_and_is_recorded(ledger):
    cases = np.array([[36.6, 80.0], [39.9, 130.0], [37.0, 70.0], [40.1, 140.0]])
    model = LogisticRegression().fit(cases, ["well", "ill", "well", "ill"])

    predict = althing.audited(MODEL, **prod)(model.predict_proba)
    answer = predict(cases)
    assert answer.tolist() == model.predict_proba(cases).tolist()

    (record,) = ledger.records("--request", althing.last_request())
    assert output(record) == answer.tolist()
    assert record["input"] == sha256(json.dumps({"X": cases.tolist()}).encode()).hexdigest()
    assert (record["judgement"]["reason"], record["version"]) == ("granted", "4.0")


def test_the_caller_gets_the_same_object_and_names_request_and_person(ledger):
    risks = pd.DataFrame({"risk": [0.1, math.nan]}, index=["a", "a"])

    @althing.audited(MODEL, request=lambda case: case["id"], person=lambda case: case["patient"], **prod)
    def predict(case):
        case.clear()
        return risks

    assert predict({"id": 17, "patient": "Anna Lind"}) is risks
    althing.follow_up(17, outcome="recovered")
    prediction, follow_up = ledger.records("--request", "17")
    answer = output(prediction)
    assert answer["index"] == ["a", "a"] and math.isnan(answer["data"][1][0])
    assert prediction["input"] == sha256(b'{"case": {"id": 17, "patient": "Anna Lind"}}').hexdigest()
    assert output(follow_up) == {"outcome": "recovered"}
    assert ledger.records("--person", "Anna Lind") == [prediction, follow_up]


def test_tasks_and_threads_have_their_own_requests(ledger):
    @althing.audited(MODEL, **prod)
    async def predict(case):
        await asyncio.sleep(0.01)
        return case

    async def ask(case):
        return await predict(case), althing.last_request()

    async def ask_all():
        return await asyncio.gather(*map(ask, range(20)))

    with ThreadPoolExecutor(4) as threads:
        answers = [*asyncio.run(ask_all()), *threads.map(lambda case: asyncio.run(ask(case)), range(20, 40))]
    recorded = {record["request"]: output(record) for record in ledger.records() if "request" in record}
    assert [case for case, _ in answers] == [recorded[request] for _, request in answers] == list(range(40))


def test_what_is_not_allowed_does_not_run(ledger):
    with (
        pytest.raises(althing.NotAllowed, match=r"tool=order.* needs tool=refill"),
        althing.allowed(AGENT, tool="order"),
    ):
        pytest.fail("it ran")
    with pytest.raises(althing.NotAllowed, match="max_amount=20"), althing.allowed(AGENT, tool="refill", max_amount=21):
        pytest.fail("it ran")
    with pytest.raises(PermissionError, match=r"version=5\.0.* needs version=4\.0"):
        althing.audited(MODEL, version="5.0", environment="prod")(pytest.fail)("it ran")
    with pytest.raises(PermissionError, match="urn:model:sepsis may not run"):
        althing.audited("sepsis")(pytest.fail)("it ran")


def test_a_revoked_agent_does_not_act_under_its_delegation(ledger):
    parent = next(it["id"] for it in ledger.cli.run("grants")["authorizations"] if it["kind"] == "agent")
    ledger.grant("delegation", "helper", "--parent", parent, "--scope", "tool=refill", "--scope", "max_amount=5")
    with althing.allowed("helper", kind="delegation", tool="refill"):
        pass
    ledger.grant("revoke-agent", "helper")
    with pytest.raises(althing.NotAllowed), althing.allowed("helper", kind="delegation", tool="refill"):
        pytest.fail("it ran")


def test_what_an_agent_did_is_recorded_also_if_it_failed(ledger):
    with althing.allowed(AGENT, tool="refill", person="Anna Lind") as action:
        action.result = {"order": 5}
    assert action.obligations == {"max_amount": 20}
    with pytest.raises(KeyError), althing.allowed(AGENT, tool="refill") as failed:
        raise KeyError("Anna Lind")
    (record,), (failure,) = (ledger.records("--request", it.request) for it in (action, failed))
    assert (record["kind"], record["tool"], output(record)) == ("action", "refill", {"order": 5})
    assert output(failure) == {"error": "KeyError"}
    assert record["marks"] == ["erasable"]
    assert "marks" not in failure


def test_persons_and_requests_are_found_by_their_text(ledger, caplog):
    person = uuid4()
    for given in (person, str(person).encode(), {person: 1}.keys(), pd.DataFrame([[person]])):
        request = uuid4()
        with althing.allowed(AGENT, tool="refill", person=given, request=request):
            pass
        althing.follow_up(request, outcome="done")
        assert len(ledger.records("--request", str(request))) == 2
    assert len(ledger.records("--person", str(person))) == 8
    with althing.allowed(AGENT, tool="refill", person=["Ann", "Bo"]):
        assert "2 values for one person" in caplog.text


def test_a_follow_up_does_not_overtake_its_spooled_call(ledger):
    althing.audited(MODEL, **prod)(lambda: ledger.kill())()
    ledger.start()
    althing.follow_up(althing.last_request(), outcome="recovered")
    assert althing.deliver() == 0
    kinds = [record["kind"] for record in ledger.records("--request", althing.last_request())]
    assert kinds == ["prediction", "follow_up"]


def test_no_answer_is_no_yes(ledger, monkeypatch, no_wait):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        monkeypatch.setenv("ALTHING_URL", f"http://127.0.0.1:{silent.getsockname()[1]}")
        with pytest.raises(althing.Unreachable, match="timed out"), althing.allowed(AGENT, tool="refill"):
            pytest.fail("it ran")


def test_a_failure_is_raised_where_that_is_wanted(ledger):
    @althing.audited(MODEL, on_failure="raise", **prod)
    def predict():
        ledger.kill()
        return 0.93

    with pytest.raises(althing.NotRecorded) as caught:
        predict()
    assert caught.value.result == 0.93
    with pytest.raises(althing.Unreachable):
        predict()


@pytest.mark.parametrize("how", [signal.SIGTERM, signal.SIGKILL])
def test_a_call_that_outlives_the_server_is_raised_and_its_record_delivered_later(ledger, how):
    with pytest.raises(althing.NotRecorded):
        althing.audited(MODEL, on_failure="raise", **prod)(lambda: ledger.kill(how))()
    ledger.start()
    assert althing.deliver() == 0
    assert len(ledger.records("--request", althing.last_request())) == 1


def test_an_action_that_was_not_recorded_is_raised_where_that_is_wanted(ledger):
    with pytest.raises(althing.NotRecorded) as caught:
        with althing.allowed(AGENT, tool="refill", on_failure="raise") as action:
            ledger.kill()
            action.result = "ordered"
    assert caught.value.result == "ordered"


def test_a_record_that_is_refused_for_its_token_is_raised_and_kept(ledger, monkeypatch):
    monkeypatch.setenv("ALTHING_TOKEN", ledger.cli.run("token", "create", "only-checks", "--scope", "check")["secret"])
    with pytest.raises(althing.NotRecorded, match="status 403.*the record waits") as caught:
        althing.audited(MODEL, **prod)(lambda: 0.93)()
    assert caught.value.result == 0.93

    monkeypatch.delenv("ALTHING_TOKEN")
    assert althing.deliver() == 0
    assert len(ledger.records("--request", althing.last_request())) == 1


def test_spool_is_refused_for_a_model_and_is_the_default_for_a_block(ledger):
    with pytest.raises(ValueError, match="use_ledger"):
        althing.audited(MODEL, on_failure="spool")
    with althing.allowed(AGENT, tool="refill", on_failure="spool") as action:
        ledger.kill()
    assert (action.record_hash, althing.deliver()) == (None, 1)


def test_a_refused_record_stays_and_blocks_no_others(ledger, tmp_path):
    @althing.audited(MODEL, **prod)
    def predict():
        ledger.kill()
        _spool.keep("/v1/records/prediction?subject=no+subject", '{"output": 0.93}', "waiting")

    predict()
    request = althing.last_request()
    assert althing.deliver() == 2
    ledger.start()
    assert althing.deliver() == 0
    assert len(ledger.records("--request", request)) == 1
    (refused,) = tmp_path.glob("spool/*/refused/*")
    assert '"output": 0.93' in refused.read_text()


def test_of_what_is_too_long_to_send_the_hash_is_recorded(ledger):
    image = "x" * LONGEST
    althing.audited(MODEL, **prod)(lambda image: image)(image)
    (record,) = ledger.records("--request", althing.last_request())
    assert output(record) == {
        "input_sha256": sha256(json.dumps({"image": image}).encode()).hexdigest(),
        "output_sha256": sha256(json.dumps(image).encode()).hexdigest(),
    }


@dataclass
class Answer:
    label: str
    at: datetime


class Broken:
    def tolist(self):
        raise RuntimeError

    __repr__ = tolist


circle = []
circle.append(circle)


@pytest.mark.parametrize(
    ("value", "expected"),
    [
        (np.float32(0.5), "0.5"),
        ({np.int64(1): np.bool_(True), ("a", 1): None}, '{"1": true, "[\'a\', 1]": null}'),
        (np.array([["well"], ["ill"]]), '[["well"], ["ill"]]'),
        ([math.inf, pd.NaT, pd.NA], '[Infinity, "NaT", "<NA>"]'),
        (pd.Series([1, 2], ["a", "a"], name="n"), '{"index": ["a", "a"], "columns": ["n"], "data": [[1], [2]]}'),
        (Answer("ill", datetime(2026, 11, 3)), '{"label": "ill", "at": "2026-11-03T00:00:00"}'),
        (b"\xff", '"/w=="'),
        ({1j}, '"{1j}"'),
        (np.longdouble(1), "\"np.longdouble('1.0')\""),
        (Broken(), '"<Broken>"'),
        (circle, '"[[...]]"'),
        ("\ud800", '"\\ud800"'),
    ],
)
def test_every_value_becomes_json(value, expected):
    assert to_json(value) == expected


def test_a_function_in_the_context_is_called_for_each_call(ledger):
    @althing.audited(MODEL, version=lambda case: case["version"], environment=itemgetter("stage"), on_failure="raise")
    def predict(case):
        return 1

    predict({"version": "4.0", "stage": "prod"})
    [record] = ledger.records("--request", althing.last_request())
    assert (record["version"], record["judgement"]["reason"]) == ("4.0", "granted")
    with pytest.raises(althing.NotAllowed, match="5.0"):
        predict({"version": "5.0", "stage": "prod"})


def test_functions_are_called_for_a_block_too(ledger):
    with althing.allowed(AGENT, tool=lambda: "refill", request=lambda: "lazy", person=lambda: "Lazy Lu"):
        pass
    [record] = ledger.records("--person", "Lazy Lu")
    assert (record["request"], record["judgement"]["reason"]) == ("lazy", "granted")


def test_a_model_in_the_context_is_not_run(ledger):
    class Model:
        __call__ = staticmethod(pytest.fail)

        def __str__(self):
            return "4.0"

    assert althing.audited(MODEL, version=Model(), environment="prod", on_failure="raise")(lambda: 1)() == 1


@pytest.mark.skipif(sys.version_info < (3, 14), reason="earlier versions evaluate annotations at once")
def test_an_annotation_may_name_a_type_that_only_type_checkers_import(ledger):
    @althing.audited(MODEL, on_failure="raise", **prod)
    def predict(image: Tensor) -> float:  # noqa: F821
        return 0.93

    assert predict([1]) == 0.93
