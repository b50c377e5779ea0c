"""The caller's time limit passes through the conversion of values, and leaves no wrong hash."""

import json
import signal
from uuid import uuid4

import pydantic
import pytest

import althing_ledger as althing

pytestmark = pytest.mark.usefixtures("undisturbed")


class Deadline(Exception):
    pass


@pytest.fixture(autouse=True)
def alarm():
    """It rings only once, as a real one does."""

    def ring(number, frame):
        signal.signal(signal.SIGUSR1, signal.SIG_IGN)
        raise Deadline

    previous = signal.signal(signal.SIGUSR1, ring)
    yield
    signal.signal(signal.SIGUSR1, previous)


def take_too_long(*_):
    signal.raise_signal(signal.SIGUSR1)


def slow_in(method):
    return type("Slow", (), {method: take_too_long})()


class Case(pydantic.BaseModel):
    pulse: int = 135

    @pydantic.field_serializer("pulse")
    def write_pulse(self, pulse):
        take_too_long()


CONVERSIONS = {
    "tolist": (slow_in("tolist"), None),
    "repr": (slow_in("__repr__"), None),
    "pydantic": (Case(), None),
    "own function": (1, take_too_long),
    "hash_arrays": ([slow_in("__array__")], althing.hash_arrays),
    "summarize_array": ([slow_in("__array__")], althing.summarize_array),
}


@pytest.mark.parametrize("conversion", CONVERSIONS)
def test_a_call_whose_arguments_take_too_long_does_not_run(ledger, shared_model, conversion):
    value, convert = CONVERSIONS[conversion]
    ran = []
    with pytest.raises(Deadline):
        althing.audited(shared_model, input_as=convert)(lambda case: ran.append(case))(value)
    assert ran == []


def test_a_call_whose_person_takes_too_long_does_not_run(ledger, shared_model):
    with pytest.raises(Deadline):
        althing.audited(shared_model, person=lambda: slow_in("tolist"))(lambda: None)()


@pytest.mark.parametrize("conversion", CONVERSIONS)
def test_a_call_whose_result_takes_too_long_is_recorded_with_that_error(ledger, shared_model, conversion):
    value, convert = CONVERSIONS[conversion]
    request = uuid4().hex
    with pytest.raises(Deadline):
        althing.audited(shared_model, request=lambda: request, record_as=convert)(lambda: value)()
    [record] = ledger.records("--request", request)
    assert json.loads(record["output"]) == {"error": "Deadline"}


def test_a_generator_whose_chunk_takes_too_long_is_recorded_without_it(ledger, shared_model):
    request = uuid4().hex

    @althing.audited(shared_model, request=lambda: request)
    def chat():
        yield "a"
        yield slow_in("tolist")

    with pytest.raises(Deadline):
        list(chat())
    assert althing.deliver() == 0
    [record] = ledger.records("--request", request)
    assert json.loads(record["output"]) == {"output": ["a"], "error": "Deadline"}
