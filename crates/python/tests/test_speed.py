"""The shortcuts for arrays and frames change no hash, and a slow conversion is reported."""

import json
import time
from dataclasses import dataclass
from datetime import date, datetime, timezone

import numpy
import pandas
import pytest
from conftest import MODEL

import althing_ledger as althing
from althing_ledger import _conversion, _inputs, _values, _warnings

RANDOM = numpy.random.default_rng(107)
IMAGE = RANDOM.integers(0, 256, (40, 50, 3), dtype="uint8")


@dataclass(eq=False)
class Tile:
    pixels: object


AWKWARD = {
    **{
        f"{dtype}": IMAGE.astype(dtype)
        for dtype in ("uint8", "int8", "bool", "int64", "float32", "longdouble", "complex64")
    },
    **{f"shape {shape}": IMAGE.reshape(shape) for shape in (-1, (-1, 1), (1, -1), (2, 1, 3, 1, -1, 1))},
    "transposed": IMAGE.T,
    "reversed": IMAGE[::-1, :, ::-1],
    "broadcast": numpy.broadcast_to(numpy.uint8(7), (70, 70)),
    "odd booleans": IMAGE.view("bool"),
    "empty": numpy.zeros((3, 0, 2), "uint8"),
    "no axes": [numpy.array(0), numpy.array(False), numpy.array(2.5)],
    "not finite": numpy.array([numpy.nan, numpy.inf, -numpy.inf, -0.0, 1e-320]),
    "masked": numpy.ma.array(IMAGE, mask=IMAGE > 200),
    "structured": numpy.zeros(2, dtype=[("a", "u1"), ("b", "f4")]),
    "objects": numpy.array([1, "a", None, b"b", IMAGE, {1}], dtype=object),
    "dates": [numpy.array(["2026-01-01", "NaT"], "M8[s]"), date(2026, 1, 1), datetime(2026, 1, 1, tzinfo=timezone.utc)],
    "several": {"a": IMAGE, "b": [IMAGE, '"', IMAGE.T], "c": Tile(IMAGE)},
    "rows": [[[1, 2.0], []], [[1], (2,)], [[1], [b"b"]], [[1], "ab"], ([1], [date(2026, 1, 1)])],
    "keys": {(1, "a"): 1, (): 2, date(2026, 1, 1): 3, Tile(IMAGE): 4},
    "frame": pandas.DataFrame(
        {
            "float": [0.1, numpy.nan, -0.0],
            "small": numpy.array([0.1, 0.2, 0.3], "float32"),
            "nullable": pandas.array([1, None, 3], "Int64"),
            "text": ["é", None, '"\n'],
            "category": pandas.Categorical(["a", "b", None]),
            "time": pandas.to_datetime(["2026-01-01 00:00:00.000000001", None, None]).tz_localize("Europe/Berlin"),
            "duration": pandas.to_timedelta([1, 2, None], "s"),
            "objects": [IMAGE, (1, 2), numpy.float32(0.1)],
        },
        index=pandas.MultiIndex.from_tuples([("a", 1), ("a", 1), ("b", 2)]),
    ),
    "repeated columns": pandas.DataFrame([[1, 2.0]], columns=["a", "a"]),
    "empty frame": pandas.DataFrame(),
    "series": pandas.Series([1, 2], index=pandas.date_range("2026-01-01", periods=2)),
}


def written(value):
    snapshot = _inputs.Input("forest", {"value": value})
    return snapshot.json, snapshot.is_complete, _values.to_json(value)


@pytest.mark.parametrize("name", AWKWARD)
def test_a_shortcut_writes_what_the_general_conversion_writes(name, monkeypatch):
    quick = written(AWKWARD[name])
    monkeypatch.setattr(_conversion, "shortcut", lambda _: None)
    monkeypatch.setattr(_conversion, "dumps", json.dumps)
    is_equal = quick == written(AWKWARD[name])  # A diff of megabytes would take minutes.
    assert is_equal


def test_no_element_of_an_image_or_cell_of_a_plain_frame_is_visited(monkeypatch):
    visits = []
    convert = _conversion.Converter.convert
    monkeypatch.setattr(_conversion.Converter, "convert", lambda self, value: visits.append(1) or convert(self, value))
    _inputs.Input("forest", {"image": IMAGE, "frame": pandas.DataFrame(numpy.ones((10, 100)))})
    assert len(visits) < 30


@pytest.mark.parametrize("option", ["input_as", "record_as"])
@pytest.mark.parametrize(("converting", "calling", "warnings"), [(0.3, 0.01, 1), (0.3, 0.1, 0), (0.01, 0, 0)])
def test_a_conversion_far_slower_than_the_call_is_reported_once(
    undisturbed, monkeypatch, caplog, option, converting, calling, warnings
):
    clock = [time.monotonic()]

    def taking(seconds):
        return lambda _: clock.append(clock[-1] + seconds)

    monkeypatch.setattr(time, "monotonic", lambda: clock[-1])
    monkeypatch.setattr(time, "thread_time", lambda: clock[-1])
    monkeypatch.setattr(_warnings, "_slow_subjects", set())
    predict = althing.audited(MODEL, version="4.0", environment="prod", **{option: taking(converting)})(taking(calling))
    predict(1)
    predict(2)
    assert sum("hash_arrays" in message for message in caplog.messages) == warnings
