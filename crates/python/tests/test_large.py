"""Large arrays and frames are hashed by their bytes, by the README's recipe. Small ones keep their JSON."""

import json
import re
from collections import OrderedDict
from hashlib import sha256
from pathlib import Path

import ml_dtypes
import numpy as np
import pandas as pd
import pytest
from conftest import MODEL

import althing_ledger as althing
from althing_ledger import _conversion, _inputs, _values

RANDOM = np.random.default_rng(204)
IMAGE = RANDOM.random((3, 224, 224), dtype="float32")
FRAME = pd.DataFrame({"pulse": RANDOM.random(3000), "ward": ["north", "south"] * 1500})


def signature(array):
    return {"shape": list(array.shape), "dtype": str(array.dtype), "sha256": sha256(array.tobytes()).hexdigest()}


def hashed(value, input_as=None):
    snapshot = _inputs.Input("forest", {"case": value}, input_as)
    assert snapshot.is_complete
    return json.loads(snapshot.json)["case"]


def recorded(value):
    return json.loads(_values.to_json(value))


@pytest.mark.parametrize(("size", "is_large"), [(4096, False), (4097, True)])
def test_a_record_says_which_form_its_hash_has_and_is_found_by_it(ledger, caplog, size, is_large):
    scan = RANDOM.random(size)
    althing.audited(MODEL, version="4.0", environment="prod")(lambda case: {"risk": 0.5})(scan)
    form = signature(scan) if is_large else scan.tolist()

    [record] = ledger.records("--hash", sha256(json.dumps({"case": form}).encode()).hexdigest())
    output = {"input_form": "array_bytes", "output": {"risk": 0.5}} if is_large else {"risk": 0.5}
    assert json.loads(record["output"]) == output
    assert "marks" not in record and not caplog.text


@pytest.mark.parametrize("array", [IMAGE, IMAGE.T, IMAGE[:, ::2], IMAGE > 0.5, IMAGE.astype(ml_dtypes.bfloat16)])
def test_a_large_array_is_hashed_by_its_bytes_wherever_it_is(array):
    assert hashed({"batch": [array], "size": 1}) == {"batch": [signature(array)], "size": 1}


def test_the_default_gives_the_hash_of_hash_arrays():
    masked = np.ma.array(IMAGE, mask=IMAGE > 0.5)
    assert hashed([IMAGE, masked]) == hashed([IMAGE, masked], althing.hash_arrays)
    assert hashed(masked) != hashed(IMAGE)


def test_a_large_frame_keeps_its_labels_and_its_text():
    data = [signature(FRAME["pulse"].to_numpy()), FRAME["ward"].tolist()]
    assert hashed(FRAME) == {"index": signature(np.arange(3000)), "columns": ["pulse", "ward"], "data": data}
    assert hashed(FRAME.set_index(FRAME["ward"]))["index"] == FRAME["ward"].tolist()


@pytest.mark.parametrize("value", [np.array(["text"] * 5000), np.array([1, None] * 2500)])
def test_a_large_array_of_other_things_keeps_its_json(value):
    assert hashed(value) == value.tolist()


def from_readme(name):
    readme = (Path(__file__).parents[1] / "README.md").read_text()
    [code] = [block for block in re.findall(r"```python\n(.*?)```", readme, re.DOTALL) if f"def {name}(" in block]
    names = {}
    exec(code, names)
    return names[name]


@pytest.mark.parametrize("image", [IMAGE, IMAGE[0, 0]])
def test_the_readmes_recipe_gives_the_hash(image):
    written = _inputs.Input("forest", {"image": image}).json
    assert from_readme("input_hash")(image) == sha256(written.encode()).hexdigest()


def test_the_readmes_way_back_hashes_all_of_the_json():
    case = {"batch": (IMAGE[0], 0.5), "frame": FRAME, "series": FRAME["pulse"].repeat(2)}
    assert hashed(case, from_readme("as_lists")) == json.loads(_conversion.Converter().to_json(case))


@pytest.mark.parametrize("dtype", ["float32", "float64", "int64", "uint8", "bool"])
def test_the_longest_output_that_fits_stays_readable(dtype):
    numbers = (RANDOM.standard_normal(200_000) * 100).astype(dtype)
    ends = np.cumsum([len(json.dumps(number)) + 2 for number in numbers.tolist()])
    fitting = numbers[: np.searchsorted(ends, _values.LONGEST)]
    assert json.loads(f"{{{_values.members(output=fitting)}}}") == {"output": fitting.tolist()}


@pytest.mark.parametrize("size", [25_000, 150_000])
def test_an_output_that_is_too_long_keeps_its_other_fields(size):
    logits = IMAGE.ravel()[:size]
    assert recorded({"label": "cat", "logits": logits}) == {"label": "cat", "logits": signature(logits)}


def test_a_large_frame_that_fits_stays_readable():
    assert recorded(FRAME) == FRAME.to_dict("split")


@pytest.mark.parametrize("dtype", ["float32", "float16", "bfloat16", "float8_e4m3fn"])
def test_a_tensor_that_needs_a_gradient_is_hashed_as_stored(dtype):
    torch = pytest.importorskip("torch")
    tensor = torch.tensor(IMAGE, requires_grad=True).to(getattr(torch, dtype)).permute(2, 1, 0)
    expected = signature(IMAGE.astype(getattr(ml_dtypes, dtype, dtype)).T)
    assert hashed(tensor) == expected
    assert recorded(OrderedDict(logits=tensor)) == {"logits": expected}
    assert recorded(tensor[:10]) == tensor[:10].tolist()


def test_a_persons_encrypted_record_is_found_by_its_input(ledger):
    althing.audited(MODEL, version="4.0", environment="prod", person=lambda case: "Mira")(lambda case: 1)(IMAGE)
    [record] = ledger.records("--hash", sha256(json.dumps({"case": signature(IMAGE)}).encode()).hexdigest())
    assert record["marks"] == ["erasable"]
