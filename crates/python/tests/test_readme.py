"""The README's code. The manual's tests also run its commands."""

import asyncio
import builtins
import json
import re
import runpy
import subprocess
import symtable
import sys
from pathlib import Path

import pytest
from support.waiting import wait_until

import althing_ledger as althing

README = (Path(__file__).parent.parent / "README.md").read_text()
BLOCKS = re.findall(r"^```python(?: file=(\S+))?\n(.*?)^```$", README, re.M | re.S)
READERS_OWN = {"model", "images", "order", "Scan"}


def global_names(table):
    names = {symbol.get_name() for symbol in table.get_symbols() if symbol.is_global()}
    return names.union(*map(global_names, table.get_children()))


@pytest.mark.parametrize("code", [code for _, code in BLOCKS], ids=range(len(BLOCKS)))
def test_a_block_imports_what_it_uses(code):
    table = symtable.symtable(code, "README.md", "exec")
    defined = {symbol.get_name() for symbol in table.get_symbols() if symbol.is_assigned() or symbol.is_imported()}
    missing = global_names(table) - defined - set(dir(builtins)) - READERS_OWN
    assert {name for name in missing if not name.startswith("__")} == set()


def test_the_lines_in_the_projects_readme_run_until_the_model_is_stopped(machine):
    readme = (Path(__file__).parents[3] / "README.md").read_text()
    [code] = re.findall(r"^```python\n(.*?)^```$", readme, re.M | re.S)
    [stop] = re.findall(r"`althing (stop .*?)`", code)

    program = Path("predict.py").resolve()
    program.write_text(code)
    Path("elsewhere").mkdir()

    def run(directory="."):
        return subprocess.run([sys.executable, program], cwd=directory, capture_output=True, text=True)

    assert run().stdout == "{'urgent': True}\n"
    machine.run(*stop.split())
    assert "NotAllowed" in run().stderr
    assert "NotAllowed" in run("elsewhere").stderr


@pytest.fixture
def app(machine, monkeypatch):
    pytest.importorskip("fastapi")
    monkeypatch.setattr("althing_ledger._streams.INTERVAL", 0)
    monkeypatch.setattr("althing_ledger._transport.TIMEOUT", 60)
    monkeypatch.setattr("althing_ledger._transport.KEPT_TIMEOUT", 60)
    althing.init_ledger(machine.ledger, model="chat")
    Path("chat.py").write_text(dict(BLOCKS)["chat.py"])
    return runpy.run_path("chat.py")["app"]


def get(app, after_chunk=lambda: None, leaves=False):
    """Returns the status, the text and whether the response was ended."""
    sent = []

    async def request():
        has_left = asyncio.Event()

        async def receive():
            await has_left.wait()
            return {"type": "http.disconnect"}

        async def send(message):
            sent.append(message)
            if len(sent) == 2:
                after_chunk()
                if leaves:
                    has_left.set()
                    await asyncio.Event().wait()

        scope = {"type": "http", "method": "GET", "path": "/chat", "query_string": b"prompt=a+b+c", "headers": []}
        await app(scope, receive, send)

    asyncio.run(request())
    text = b"".join(message["body"] for message in sent[1:]).decode()
    return sent[0]["status"], text, not sent[-1].get("more_body")


def outputs(machine):
    records = machine.lines("records", "find", "--ledger", machine.ledger)
    return [json.loads(record["output"]) for record in records if record["kind"] == "prediction"]


def test_the_streaming_endpoint_ends_a_cut_stream_and_then_denies(app, machine):
    assert get(app) == (200, "a\nb\nc\n", True)

    def stop():
        machine.run("stop", "chat", "--reason", "A test", "--ledger", machine.ledger)

    assert get(app, after_chunk=stop) == (200, "a\n[NotAllowed]\n", True)
    assert get(app)[0] == 403
    assert outputs(machine) == [["a\n", "b\n", "c\n"], {"output": ["a\n"], "error": "NotAllowed"}]


def test_the_streaming_endpoint_closes_a_stream_that_its_client_has_left(app, machine, monkeypatch):
    kept = []  # Nothing but closing it can then record the stream.

    def generate(prompt, create=app.routes[-1].endpoint.__globals__["generate"]):
        kept.append(create(prompt))
        return kept[-1]

    monkeypatch.setitem(app.routes[-1].endpoint.__globals__, "generate", generate)
    assert get(app, leaves=True) == (200, "a\n", False)
    assert wait_until(lambda: outputs(machine), "the record") == [["a\n"]]
