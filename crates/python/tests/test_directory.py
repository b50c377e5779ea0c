"""A program that names a ledger directory and starts no server."""

import asyncio
import json
import os
import shutil
import signal
import subprocess
import sys
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import urlopen

import numpy
import pytest
from conftest import Ledger
from support.processes import process_ids
from support.program import ALTHING
from support.waiting import wait_until

import althing_ledger as althing
from althing_ledger import _idle, _server, _spool

RANDOM = numpy.random.default_rng(7)
TILE, MASK = RANDOM.random((4, 16, 16), dtype=numpy.float32), RANDOM.random((16, 16), dtype=numpy.float32)

WORKER = """
import os, sys
import althing_ledger as althing
althing.use_ledger(sys.argv[1])
predict = althing.audited("forest", on_failure="raise")(lambda number: number)
child = os.fork()
for number in range(5):
    predict(number)
    os.write(1, f"{althing.last_record_hash()}\\n".encode())
if child:
    sys.exit(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
"""


def segmenter(version="1"):
    options = {"input_as": althing.hash_arrays, "record_as": althing.summarize_array, "on_failure": "raise"}
    return althing.audited("forest", version=version, **options)(lambda tile: MASK)


@pytest.fixture(scope="module")
def template(tmp_path_factory):
    ledger = Ledger(tmp_path_factory.mktemp("template"))
    ledger.grant("authorize-model", "forest")
    return ledger


@pytest.fixture
def own(template, tmp_path, monkeypatch):
    """A ledger without records, in use as a directory. Nothing listens at `ALTHING_URL`."""
    ledger = Ledger.__new__(Ledger)
    ledger.directory = Path(shutil.copytree(template.directory, tmp_path / "copy"))
    monkeypatch.setenv("PATH", f"{ALTHING.parent}:{os.environ['PATH']}")
    monkeypatch.setenv("ALTHING_URL", f"http://{template.address}")
    monkeypatch.setenv("ALTHING_STATE", str(tmp_path / "state"))
    monkeypatch.setenv("ALTHING_KEYS", str(ledger.directory / "keys"))
    althing.use_ledger(ledger.directory / "ledger")
    yield ledger
    stop(ledger)


def stop(ledger):
    """Waits until the server has ended and its token is revoked."""
    althing.use_ledger(None)
    wait_until(lambda: not processes(ledger))


def processes(ledger, word=""):
    return process_ids(ledger.directory, word)


def segment_file(ledger):
    return ledger.directory / "ledger/records/ledger/00000000000000000001.jsonl"


def chain(ledger):
    return [json.loads(line) for line in segment_file(ledger).read_text().splitlines()]


def test_workers_share_one_server_and_one_chain(own):
    stop(own)
    command = [sys.executable, "-c", WORKER, str(own.directory / "ledger")]
    workers = [subprocess.Popen(command, stdout=subprocess.PIPE, text=True) for _ in range(3)]
    returned = [line for worker in workers for line in worker.communicate()[0].split()]
    assert [worker.returncode for worker in workers] == [0, 0, 0]
    assert len(returned) == 30
    assert sorted(returned) == sorted(line["entry_hash"] for line in chain(own))


def test_a_killed_server_is_replaced_and_strangers_are_refused(own):
    [server] = processes(own, " serve ")
    os.kill(server, signal.SIGKILL)
    wait_until(lambda: not processes(own))
    segmenter()(TILE)
    assert len(chain(own)) == 1
    with pytest.raises(HTTPError, match="401"):
        urlopen(f"{_server._location()}/v1/status")


def test_nothing_runs_without_a_ledger_or_a_grant(own, tmp_path):
    with pytest.raises(althing.NotAllowed):
        althing.audited("unknown")(pytest.fail)()
    with pytest.raises(althing.Unreachable, match="althing init"):
        althing.use_ledger(tmp_path / "typo")
    with pytest.raises(althing.Unreachable):
        althing.audited("forest")(pytest.fail)()


def test_a_coroutine_returns_its_hash_and_keeps_an_id_with_spaces(own):
    @althing.audited("forest", request=lambda: "north plot")
    async def predict():
        return 1

    async def call():
        await predict()
        return althing.last_record_hash()

    assert asyncio.run(call()) == chain(own)[0]["entry_hash"]
    assert own.records()[0]["request"] == "north plot"


def test_a_spooled_record_does_not_bring_back_a_forgotten_person(own, monkeypatch):
    predict = althing.audited("forest", person=lambda: "Ana")(lambda: "finding")
    predict()
    with monkeypatch.context() as outage:
        outage.setattr(_spool, "ask", lambda *_: (_ for _ in ()).throw(althing.Unreachable()))
        predict()
    assert althing.last_record_hash() is None
    own.cli.run("records", "forget", "Ana")
    assert althing.deliver() == 0
    assert own.records()[-1]["erased"] and own.records("--person", "Ana") == []


def test_an_array_has_one_hash_in_any_memory_layout():
    assert althing.hash_arrays([TILE.T]) == althing.hash_arrays((TILE.T.copy(),)) != althing.hash_arrays([TILE])


def test_a_mask_is_part_of_an_array():
    plain = numpy.arange(5.0)
    masked = [numpy.ma.array(plain, mask=plain > limit) for limit in (2, 3, 9)]
    hashes = [althing.hash_arrays(array) for array in masked]
    assert hashes[0] != hashes[1] != hashes[2] == althing.hash_arrays(plain)
    assert althing.summarize_array(masked[0])["mean_confidence"] == 1


def test_a_server_that_dies_during_a_check_is_asked_again(own, monkeypatch):
    segmenter()(TILE)
    own.grant("revoke-model", "forest")
    endpoint = _server._location

    def die_once():
        monkeypatch.setattr(_server, "_location", endpoint)
        found = endpoint()
        os.kill(processes(own, " serve ")[0], signal.SIGKILL)
        return found

    _idle.close_all()
    monkeypatch.setattr(_server, "_location", die_once)
    with pytest.raises(althing.NotAllowed, match="ended its grant"):
        althing.audited("forest")(pytest.fail)()
