"""A summary stores no array's values. The tests with PyTorch run only where it is installed."""

import io
import json
from collections import deque, namedtuple
from dataclasses import dataclass
from datetime import date
from hashlib import sha256
from types import SimpleNamespace

import ml_dtypes
import numpy as np
import pandas as pd
import pydantic
import pytest
from PIL import Image
from scipy import sparse

from althing_ledger import summarize_array
from althing_ledger._values import to_json

VALUES = [[0.0, 0.5], [0.5, 1.0]]
MASK = np.array(VALUES, dtype=np.float32)
STATISTICS = {"shape": [2, 2], "mean_confidence": 0.5, "positive_fraction": 0.25, "threshold": 0.5}
SUMMARY = STATISTICS | {"dtype": "float32", "sha256": sha256(MASK.tobytes()).hexdigest()}

# The encodings of 0, 0.5, 0.5 and 1.
SMALL_FLOATS = {"bfloat16": "0000003f003f803f", "float8_e4m3fn": "00303038", "float8_e5m2": "0038383c"}


def recorded(value):
    return json.loads(to_json(summarize_array(value)))


def hashed(content):
    return {"sha256": sha256(json.dumps(content).encode()).hexdigest()}


def small_float_summary(dtype):
    return STATISTICS | {"dtype": dtype, "sha256": sha256(bytes.fromhex(SMALL_FLOATS[dtype])).hexdigest()}


@dataclass
class Result:
    mask: object
    label: str


class Response(pydantic.BaseModel):
    mask: object
    label: str
    secret: str = pydantic.Field("hidden", exclude=True)


class Plain:
    def __init__(self, mask, label):
        self.mask, self.label, self._secret = mask, label, "hidden"


class Slotted:
    __slots__ = ("label", "mask")

    def __init__(self, mask, label):
        self.mask, self.label = mask, label


class Opaque:
    def tolist(self):
        return VALUES


class Unconvertible(Opaque):
    shape = (2, 2)

    def __array__(self):
        raise TypeError


@pytest.mark.parametrize("kind", [dict, Result, Response, Plain, Slotted, SimpleNamespace])
def test_an_array_is_summarized_inside_an_object(kind):
    assert recorded({"results": [kind(mask=MASK, label="oak")]}) == {"results": [{"mask": SUMMARY, "label": "oak"}]}


def test_an_array_is_summarized_inside_any_sequence_and_the_result_stays_whole():
    result = {"a": deque([MASK]), "b": namedtuple("Pair", "mask score")(MASK, np.float32(0.5))}
    assert recorded(result) == {"a": [SUMMARY], "b": [SUMMARY, 0.5]}
    assert result["a"][0] is MASK
    assert summarize_array([MASK], 0.1)[0]["positive_fraction"] == 0.75


def test_a_nested_data_frame_is_summarized():
    assert recorded([pd.DataFrame(MASK)]) == [SUMMARY]


@pytest.mark.parametrize("value", [{"box": (1, 2)}, [date(2026, 1, 2), None], Result(1, "oak"), {"oak"}])
def test_a_value_without_arrays_is_unchanged(value):
    assert summarize_array(value) is value


@pytest.mark.parametrize("dtype", SMALL_FLOATS)
def test_the_small_floats_of_jax_are_summarized(dtype):
    array = np.asfortranarray(MASK.astype(getattr(ml_dtypes, dtype)))
    assert recorded(array) == recorded({"mask": array})["mask"] == small_float_summary(dtype)


@pytest.mark.parametrize("dtype", SMALL_FLOATS)
def test_the_small_floats_of_pytorch_are_summarized(dtype):
    torch = pytest.importorskip("torch")
    tensor = torch.tensor(VALUES, requires_grad=True).to(getattr(torch, dtype)).T
    assert recorded(tensor) == recorded({"mask": tensor})["mask"] == small_float_summary(dtype)
    assert recorded([tensor[1, 1]]) == [1]
    assert recorded(tensor[1, 1])["mean_confidence"] == 1
    assert recorded(tensor[0, ::2])["shape"] == [1]
    assert recorded(torch.eye(2).to_sparse()).keys() == {"not_summarized", "shape", "repr_sha256"}


@pytest.mark.parametrize(
    ("value", "expected"),
    [
        (Opaque(), {"not_summarized": "test_summaries.Opaque"} | hashed(VALUES)),
        (Unconvertible(), {"not_summarized": "test_summaries.Unconvertible", "shape": [2, 2]} | hashed(VALUES)),
        (np.array([1j]), {"not_summarized": "numpy.ndarray", "shape": [1]} | hashed(["1j"])),
        (np.array(["grant"]), {"not_summarized": "numpy.ndarray", "shape": [1]} | hashed(["grant"])),
        (MASK.astype(object), {"not_summarized": "numpy.ndarray", "shape": [2, 2]} | hashed(VALUES)),
        (memoryview(MASK), {"not_summarized": "builtins.memoryview", "shape": [2, 2]} | hashed(VALUES)),
        (b"png", {"bytes": 3, "sha256": sha256(b"png").hexdigest()}),
        (io.BytesIO(b"png"), {"file_sha256": sha256(b"png").hexdigest(), "position": 0}),
    ],
)
def test_what_has_no_summary_is_not_passed_through(value, expected):
    assert recorded(value) == expected
    assert recorded([value, MASK]) == [expected, SUMMARY]


class Tensor:
    def __init__(self, values):
        self._values = values

    def __array__(self):
        return np.array(self._values)


@pytest.mark.parametrize(
    "create",
    [
        np.array,
        pd.Series,
        pd.Categorical,
        Tensor,
        lambda labels: np.array(labels, dtype=object),
        lambda labels: np.array(labels, dtype="S"),
        lambda labels: np.rec.fromarrays([labels]),
        lambda labels: pd.DataFrame({"label": labels, "score": 0.9}),
        lambda labels: pd.DataFrame(0.9, index=[0], columns=labels),
        lambda labels: pd.Series(0.9, index=labels),
    ],
)
def test_a_summary_commits_to_every_label(create):
    padding = ["pending"] * 600  # A `repr` leaves out the middle.
    first, same, other = (recorded(create([*padding, label, *padding])) for label in ("grant", "grant", "refuse"))
    assert first == same != other
    assert "sha256" in first and "pending" not in json.dumps(first)


def test_an_unreadable_value_claims_no_hash_of_its_content():
    labels = iter(["grant"])
    assert recorded(labels).keys() == {"not_summarized", "repr_sha256"}
    assert list(labels) == ["grant"]


def test_images_and_sparse_matrices_are_hashed():
    image, matrix = recorded([Image.new("L", (2, 2)), sparse.dok_matrix(MASK)])
    assert "pixels_sha256" in image and "entries_sha256" in matrix


def test_a_list_that_holds_itself_is_summarized():
    circle = [MASK]
    circle.append(circle)
    assert recorded(circle) == [SUMMARY, {"not_summarized": "builtins.list"}]
