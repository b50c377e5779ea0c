"""The six properties of a hash-chained prediction logger, on a machine on which nothing was set up by hand."""

import json
from hashlib import sha256

import numpy
import pytest

import althing_ledger as althing

RANDOM = numpy.random.default_rng(7)
TILE, MASK = RANDOM.random((4, 16, 16), dtype=numpy.float32), RANDOM.random((16, 16), dtype=numpy.float32)


@althing.audited(
    "forest",
    version=lambda tile, version="1": version,
    input_as=althing.hash_arrays,
    record_as=althing.summarize_array,
    on_failure="raise",
)
def segment(tile, version="1"):
    return MASK


@pytest.fixture(autouse=True)
def started(machine):
    althing.init_ledger("althing-ledger", model="forest")


def test_the_first_record_follows_a_hash_of_zeros(machine):
    segment(TILE)
    [line] = machine.chain()
    assert (line["prev_hash"], line["entry_hash"]) == ("0" * 64, althing.last_record_hash())


def test_each_record_names_the_hash_that_the_call_before_it_returned(machine):
    returned = []
    for version in "112":
        segment(TILE, version)
        returned.append(althing.last_record_hash())
    assert [line["prev_hash"] for line in machine.chain()[1:]] == returned[:2]
    assert machine.run("records", "verify")["head"] == returned[2]


def test_an_altered_version_fails_verification(machine):
    segment(TILE, "1")
    segment(TILE, "2")
    althing.use_ledger(None)
    machine.log.write_text(machine.log.read_text().replace('"version":"1"', '"version":"9"'))
    assert machine.attempt("records", "verify", "--json").returncode == 10


def test_a_later_run_continues_the_chain(machine):
    segment(TILE)
    first = althing.last_record_hash()
    althing.use_ledger(None)
    althing.init_ledger("althing-ledger", model="forest")
    segment(TILE)
    assert [line["prev_hash"] for line in machine.chain()] == ["0" * 64, first]


def test_a_function_records_without_a_prepared_key_ledger_server_or_logger_object(machine):
    assert segment(TILE) is MASK
    [record] = machine.lines("records", "find")
    assert (record["version"], record["judgement"]["reason"]) == ("1", "granted")
    signature = {"shape": [4, 16, 16], "dtype": "float32", "sha256": sha256(TILE.tobytes()).hexdigest()}
    assert record["input"] == sha256(json.dumps({"tile": signature}).encode()).hexdigest()


def test_dictionaries_work_as_input_and_output(machine):
    althing.audited("forest", input_as=althing.hash_arrays)(lambda area: {"lost_km2": 12.5})({"west": -3, "year": 2026})
    [record] = machine.lines("records", "find")
    assert json.loads(record["output"]) == {"lost_km2": 12.5}
    assert record["input"] == sha256(b'{"area": {"west": -3, "year": 2026}}').hexdigest()
