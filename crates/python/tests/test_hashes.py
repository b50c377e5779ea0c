"""An input hash covers the content of the arguments, or its record is marked. Tested against a real server."""

import gzip
import io
import json
import os
import tempfile
from collections import deque
from dataclasses import dataclass
from datetime import date, timedelta
from decimal import Decimal
from enum import Enum
from hashlib import sha256
from pathlib import PurePosixPath
from types import GeneratorType, SimpleNamespace
from uuid import UUID

import numpy as np
import pandas as pd
import pytest
from conftest import MODEL, Ledger
from django.core.files.uploadedfile import SimpleUploadedFile
from PIL import Image
from scipy import sparse
from starlette.datastructures import UploadFile
from werkzeug.datastructures import FileStorage, MultiDict

import althing_ledger as althing
from althing_ledger._values import LONGEST
from althing_ledger._warnings import warn_once

PROD = {"version": "4.0", "environment": "prod"}
MARKED = ["missing-field"]


@pytest.fixture(scope="module")
def served(tmp_path_factory):
    ledger = Ledger(tmp_path_factory.mktemp("hashes"))
    ledger.start()
    yield ledger
    ledger.kill()


@pytest.fixture
def record_of(served, monkeypatch, tmp_path):
    """Calls a model with one argument, and returns the record."""
    monkeypatch.setenv("ALTHING_URL", f"http://{served.address}")
    monkeypatch.setenv("ALTHING_STATE", str(tmp_path))
    warn_once.cache_clear()

    def call(value, **options):
        assert althing.audited(MODEL, on_failure="raise", **PROD, **options)(lambda case: 1)(value) == 1
        (record,) = served.records("--request", althing.last_request())
        assert record["judgement"]["reason"] == "granted"
        return record

    return call


@pytest.fixture
def hash_of(record_of, caplog):
    """Returns an input hash, which must come without a mark or a warning."""

    def call(value, **options):
        record = record_of(value, **options)
        assert "marks" not in record and not caplog.text
        return record["input"]

    return call


def expected_hash(case):
    return sha256(json.dumps({"case": case}).encode()).hexdigest()


def file_hash(content, position=0):
    return expected_hash({"file_sha256": sha256(content).hexdigest(), "position": position})


def encoded(image_format, *colors):
    first, *others = (Image.new("RGB", (16, 16), color) for color in colors)
    file = io.BytesIO()
    first.save(file, image_format, save_all=bool(others), append_images=others)
    file.seek(0)
    return file


@dataclass
class Case:
    scan: object


class Ward(Enum):
    NORTH = 1


class Unknown:
    def __repr__(self):
        return "Unknown()"


RELEASED_VALUES = {
    "json": {"a": [1, 2.5, None, True, "é", float("nan")], (1, 2): (b"\xff", memoryview(b"a"))},
    "objects": [Case(date(2026, 1, 2)), Decimal("1.10"), UUID(int=1), PurePosixPath("a"), Ward.NORTH, timedelta(1)],
    "containers": [{8, 1, 10}, frozenset("a"), set(), deque(["a"]), SimpleNamespace(a=[1j]), range(3), int],
    "numpy": [np.arange(6.0).reshape(2, 3).T, np.float32(0.5), np.array(["a"]), np.ma.array([1, 2], mask=[0, 1])],
    "pandas": [pd.DataFrame({"a": [1, pd.NA]}), pd.Series([pd.Period("2026-01"), pd.Interval(0, 1), pd.NaT])],
}

# Computed with the package of release 34711d8.
RELEASED_HASHES = [
    ("json", None, "4d4f96756d386ae11f14284984e1746a497d912483fa9a1d75a871c7efa1fe56"),
    ("objects", None, "70bf57cb561171d91f9306241302a6153dd2e3d765f197cc05658a7d8d5d2660"),
    ("containers", None, "c3eb4da2470f38a2c3a88b08bd38e993364020ff686dac003f7b860817fb77d2"),
    ("numpy", None, "e5907656b92edae921cf33773e457137a32284872309b494d8194f5d10e376da"),
    ("pandas", None, "5b53fa0e8d391d962e1e7ce1c4ed8fab2a9595ccc26e63bfae12c304e9dd5dee"),
    ("json", althing.hash_arrays, "4d4f96756d386ae11f14284984e1746a497d912483fa9a1d75a871c7efa1fe56"),
    ("numpy", althing.hash_arrays, "3a4a14bd58adc08a7749b1bf95b352f90688edc8b4c26d094297bdfbe797d85d"),
    ("pandas", althing.hash_arrays, "5b53fa0e8d391d962e1e7ce1c4ed8fab2a9595ccc26e63bfae12c304e9dd5dee"),
]


@pytest.mark.parametrize(("name", "input_as", "released"), RELEASED_HASHES)
def test_released_hashes_stay_the_same(hash_of, name, input_as, released):
    assert hash_of(RELEASED_VALUES[name], input_as=input_as) == released


@pytest.mark.parametrize("input_as", [None, althing.hash_arrays, althing.summarize_array])
@pytest.mark.parametrize(("mode", "buffering"), [("rb", -1), ("rb", 0), ("r+b", -1), ("r", -1), ("r+", -1)])
def test_an_open_file_is_hashed_and_stays_where_it_was(hash_of, tmp_path, mode, buffering, input_as):
    content = b"pixels" * 200_000
    (tmp_path / "scan").write_bytes(content)
    with open(tmp_path / "scan", mode, buffering) as file:
        file.read(2)
        assert hash_of(file, input_as=input_as) == file_hash(content, 2)
        assert len(file.read()) == len(content) - 2


@pytest.mark.parametrize("create", [tempfile.NamedTemporaryFile, tempfile.SpooledTemporaryFile])
@pytest.mark.parametrize(("mode", "content"), [("w+b", b"scan"), ("w+", "scan")])
def test_buffered_writes_are_content(hash_of, create, mode, content):
    with create(mode=mode) as file:
        file.write(content)
        assert hash_of(file) == file_hash(b"scan", 4)


def test_uploads_and_files_in_memory_are_hashed(hash_of):
    file = io.BytesIO(b"scan")
    for upload in (file, UploadFile(file), FileStorage(file), SimpleUploadedFile("a", b"scan"), io.StringIO("scan")):
        assert hash_of(upload) == file_hash(b"scan")
    assert file.read() == b"scan"


def test_nested_content_is_hashed(hash_of):
    cases = [{"all": [Case(pd.Series([Image.new("L", (1, 1), shade)]))]} for shade in (1, 1, 2)]
    assert hash_of(cases[0]) == hash_of(cases[1]) != hash_of(cases[2])


@pytest.mark.parametrize("image_format", ["PNG", "JPEG", "GIF", "TIFF", "WEBP", "BMP"])
def test_an_image_has_one_hash_before_and_after_loading(hash_of, tmp_path, image_format):
    (tmp_path / "scan").write_bytes(encoded(image_format, "red").read())
    with Image.open(tmp_path / "scan") as image:
        position = image.fp.tell()
        before = hash_of(image)
        assert image.fp.tell() == position
        image.load()
        assert hash_of(image) == before
    assert hash_of(image) == hash_of(image.copy()) == before != hash_of(Image.open(encoded(image_format, "blue")))


def test_size_palette_transparency_and_edits_are_part_of_an_image(hash_of):
    assert hash_of(Image.new("L", (2, 3))) != hash_of(Image.new("L", (3, 2)))
    image = Image.open(encoded("GIF", "red"))
    hashes = {hash_of(image)}
    image.putpixel((0, 0), 1)
    hashes.add(hash_of(image))
    image.putpalette([1, 2, 3, 4, 5, 6])
    hashes.add(hash_of(image))
    image.info["transparency"] = b"\0"
    hashes.add(hash_of(image))
    assert len(hashes) == 4


@pytest.mark.parametrize("image_format", ["TIFF", "GIF", "PNG"])
def test_every_frame_is_part_of_an_image(hash_of, image_format):
    images = [Image.open(encoded(image_format, "red", last)) for last in ("blue", "blue", "green")]
    images[0].load()
    assert hash_of(images[0]) == hash_of(images[1]) != hash_of(images[2])
    images[1].seek(1)
    assert hash_of(images[0]) != hash_of(images[1])
    assert [image.tell() for image in images] == [0, 1, 0]


@pytest.mark.parametrize("input_as", [None, althing.hash_arrays])
def test_a_sparse_matrix_has_one_hash_in_every_format(hash_of, input_as):
    matrix = sparse.csr_array([[0, 3], [4, 0]])
    untidy = sparse.coo_matrix(([4, 1, 2, 0], ([1, 0, 0, 1], [0, 1, 1, 1])))
    equal = [untidy, *(matrix.asformat(name) for name in ("csr", "csc", "dok", "lil", "dia", "bsr"))]
    assert len({hash_of(each, input_as=input_as) for each in equal}) == 1
    assert untidy.data.tolist() == [4, 1, 2, 0]

    different = [matrix, matrix * 2, sparse.csr_array([[3, 0], [4, 0]]), sparse.coo_array((10**10, 10**10))]
    assert len({hash_of(each, input_as=input_as) for each in different}) == 4


def test_a_set_of_strings_has_one_hash_in_every_process(hash_of):
    assert hash_of(set("hgfedcba")) == expected_hash("{'a', 'b', 'c', 'd', 'e', 'f', 'g', 'h'}")


def test_an_unknown_type_warns_once_and_marks_every_record(record_of, caplog):
    for _ in range(2):
        record = record_of(Unknown())
        assert (record["marks"], record["input"], record["output"]) == (MARKED, expected_hash("Unknown()"), "1")
    assert record_of([Unknown(), "x" * LONGEST])["marks"] == MARKED
    (warning,) = caplog.messages
    assert "test_hashes.Unknown" in warning and "input_as" in warning


def test_a_spooled_record_keeps_its_mark(ledger):
    althing.audited(MODEL, **PROD)(lambda case: ledger.kill())(Unknown())
    ledger.start()
    assert althing.deliver() == 0
    (record,) = ledger.records("--request", althing.last_request())
    assert (record["marks"], record["judgement"]["reason"]) == (MARKED, "granted")


@pytest.mark.parametrize("input_as", [None, althing.hash_arrays])
def test_streams_are_marked_and_not_consumed(record_of, input_as):
    class Cursor(map):
        def to_list(self):
            return list(self)

    lines = io.TextIOWrapper(io.BytesIO(b"header\nscan"))
    next(lines)
    reader, writer = os.pipe()
    os.write(writer, b"scan")
    os.close(writer)

    with open(reader) as pipe, gzip.open(io.BytesIO(gzip.compress(b"scan")), "rt") as compressed:
        for stream in (pipe, compressed, lines, iter(["scan"]), Cursor(str, ["scan"])):
            assert record_of(stream, input_as=input_as)["marks"] == MARKED
            assert list(stream) == ["scan"]


@pytest.mark.parametrize("input_as", [None, althing.hash_arrays])
def test_unreadable_values_are_marked_and_raise_nothing(record_of, input_as):
    class Broken:
        def tolist(self):
            raise RuntimeError

        __array__ = __repr__ = tolist

    closed = io.BytesIO()
    closed.close()
    circle = []
    circle.append(circle)
    truncated = Image.open(io.BytesIO(encoded("BMP", "red").read(100)))
    draft = Image.open(encoded("JPEG", "red"))
    draft.draft("L", (4, 4))
    animation = Image.open(encoded("WEBP", "red", "blue"))
    animation.load()
    form = MultiDict([("a", 1), ("a", 2)])

    for value in (Broken(), closed, circle, truncated, draft, animation, form, {Unknown(): 1}, deque([np.ones(2000)])):
        assert record_of(value, input_as=input_as)["marks"] == MARKED


def test_a_failing_input_as_marks_the_record(record_of):
    record = record_of("secret", input_as=int)
    assert (record["marks"], record["input"]) == (MARKED, expected_hash({"input_as_error": "ValueError"}))


def test_an_argument_that_a_summary_leaves_out_marks_the_record(record_of):
    assert record_of(np.array([Unknown()]), input_as=althing.summarize_array)["marks"] == MARKED


def test_a_user_id_names_the_person(record_of):
    assert "person" not in record_of(1, user_id=None)
    assert record_of(1, user_id=b"Anna")["person"] == record_of(1, person=lambda _: "Anna")["person"]


@pytest.fixture
def output_of(record_of, served):
    """Has a model return a value, and returns what is recorded of it."""

    def call(value):
        result = althing.audited(MODEL, on_failure="raise", **PROD)(lambda: value)()
        if isinstance(value, GeneratorType):
            list(result)
        (record,) = served.records("--request", althing.last_request())
        return json.loads(record["output"])

    return call


def test_a_file_or_an_image_is_recorded_by_its_content_as_a_result_too(output_of, caplog):
    sound = io.BytesIO(b"sound")
    of_sound = {"file_sha256": sha256(b"sound").hexdigest(), "position": 0}
    image = Image.new("L", (2, 1), 7)
    of_image = {"mode": "L", "size": [2, 1], "pixels_sha256": sha256(bytes([7, 7])).hexdigest()}

    assert output_of(sound) == of_sound
    assert output_of(Case([image])) == {"scan": [of_image]}
    assert output_of(chunk for chunk in (sound, image)) == [of_sound, of_image]
    assert sound.read() == b"sound" and not caplog.text


def test_a_result_that_leaves_only_its_address_gets_one_warning(output_of, caplog):
    class Opaque:
        pass

    class Label:
        def __repr__(self):
            return "Label(cat)"

    assert output_of([Label(), "<text at 0x100000>"]) == ["Label(cat)", "<text at 0x100000>"]
    assert not caplog.text
    for value in Opaque(), {"answer": Opaque()}:
        output_of(value)
    (warning,) = caplog.messages
    assert "Opaque" in warning and "record_as" in warning

    output_of(gzip.GzipFile(fileobj=io.BytesIO(), mode="rb"))
    assert "GzipFile" in caplog.messages[-1]
