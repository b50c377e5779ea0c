"""The released Python programs, each in a process of its own. Where a page shows a fragment, the test adds the rest."""

import hashlib
import json
import sys
from contextlib import contextmanager
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import urlopen

import pytest
from freeze import BLOCK, PROGRAMS
from support import processes
from support.ports import free_port, wait_for_port
from support.program import Runner
from support.waiting import wait_until

pytestmark = pytest.mark.usefixtures("home")
althing = Runner()


def blocks(page):
    text = (PROGRAMS / page).read_text()
    return [block["code"] for block in BLOCK.finditer(text) if block["info"].startswith("python")]


[FRONT_PAGE] = blocks("README.md")
[FIRST_STEPS, BATCH_JOB, AGENT, APPROVED_FILES, OWN_CLASS, STREAM, GUNICORN] = blocks("crates/python/README.md")
[SERVICE] = blocks("docs/guides/python-service.md")


def test_every_page_is_read():
    pages = [path for path in PROGRAMS.rglob("*.md") if "```python" in path.read_text()]
    names = {str(path.relative_to(PROGRAMS)) for path in pages}
    assert names == {"README.md", "crates/python/README.md", "docs/guides/python-service.md"}


def attempt(*parts):
    Path("program.py").write_text("\n".join(parts))
    return processes.attempt(sys.executable, "program.py")


def run(*parts):
    return processes.output(attempt(*parts))


def outputs():
    records = althing.lines("records", "find")
    return [json.loads(record["output"]) for record in records if record["kind"] == "prediction"]


def approve(*terms):
    althing.run("propose", *terms, "--title", "A test", "--approve")


def stop(model):
    althing.run("stop", model, "--revoke", "--reason", "A test")


def write_model(folder):
    Path(folder).mkdir(parents=True)
    Path(folder, "weights").write_text("120\n")


@pytest.fixture
def server(home, monkeypatch):
    """A group of one with a server and a token, as in the guide for services."""
    althing.run("key", "new", "ada")
    althing.run("init", "--name", "Clinic", "--founder", "ada")
    port = free_port()
    with althing.background("serve", "--access", "tokens", "--listen", f"127.0.0.1:{port}") as process:
        wait_for_port(port, process=process)
        monkeypatch.setenv("ALTHING_TOKEN", althing.run("token", "create", "service", "--scope", "record")["secret"])
        monkeypatch.setenv("ALTHING_URL", f"http://127.0.0.1:{port}")
        yield process


@contextmanager
def uvicorn(code):
    Path("service.py").write_text(code)
    port = free_port()
    with processes.background(sys.executable, "-m", "uvicorn", "service:app", "--port", port) as process:
        wait_for_port(port, process=process)
        yield f"http://127.0.0.1:{port}"


def get(url):
    try:
        with urlopen(url) as response:
            return response.status, response.read().decode()
    except HTTPError as error:
        return error.code, error.read().decode()


def test_the_front_pages_model_runs_until_it_is_stopped():
    assert run(FRONT_PAGE) == "{'urgent': True}\n"
    althing.run("stop", "triage", "--reason", "Unsafe")
    assert "NotAllowed" in attempt(FRONT_PAGE).stderr


def test_the_first_steps_print_the_hash_of_a_record_that_verifies():
    result, _, record_hash = run(FIRST_STEPS).strip().rpartition(" ")
    assert result == "{'risk': 0.93}"
    assert json.loads(althing.run("records", "find", "--hash", record_hash)["output"]) == {"risk": 0.93}
    althing.run("records", "verify")


def test_a_batch_job_records_the_calls_of_its_workers(home):
    model = "import numpy\nimages = [numpy.zeros((2, 3))] * 4\nmodel = numpy.ones_like"
    # The page's path is outside the test's directory.
    run(model, BATCH_JOB.replace("/data/ledger", str(home / "althing-ledger")))
    assert [mask["shape"] for mask in outputs()] == [[2, 3]] * 4


def test_an_agent_acts_only_once_it_is_approved(server):
    order = "def order(amount): print('ordered', amount)"
    denied = attempt(order, AGENT)
    assert denied.stdout == ""
    assert "NotAllowed" in denied.stderr

    approve("authorize-agent", "booker", "--scope", "tool=refill", "--scope", "max_amount=20")
    assert run(order, AGENT) == "ordered 19.99\n"


def test_only_the_approved_files_run(server):
    write_model("models/triage")
    approve("authorize-model", "triage", "--artifact", "models/triage")
    run(APPROVED_FILES, "predict(1)")

    Path("models/triage/weights").write_text("110\n")
    assert "NotAllowed" in attempt(APPROVED_FILES, "predict(1)").stderr


def test_a_class_is_hashed_by_what_input_as_returns(server):
    approve("authorize-model", "scanner")
    run("class Scan: pixels = [1, 2]", OWN_CLASS, "predict(Scan(), 0.5)")
    digest = hashlib.sha256(json.dumps({"scan": [1, 2], "threshold": 0.5}).encode()).hexdigest()
    assert len(althing.lines("records", "find", "--hash", digest)) == 1


def test_the_endpoint_streams_until_the_model_is_stopped(server):
    approve("authorize-model", "chat")
    with uvicorn(STREAM) as url:
        assert get(f"{url}/chat?prompt=a+b") == (200, "a\nb\n")
        assert wait_until(outputs, "the record") == [["a\n", "b\n"]]
        stop("chat")
        assert get(f"{url}/chat?prompt=a+b")[0] == 403


ENDING_WORKER = """
import os
from types import SimpleNamespace

@althing.audited("chat")
def generate():
    yield from "ab"

stream = generate()
next(stream)
post_worker_init(SimpleNamespace(alive=False, cfg=SimpleNamespace(graceful_timeout=5)))
for thread in threading.enumerate():
    if "finish_streams" in thread.name:
        thread.join()
# As when gunicorn kills the worker, no exit handler runs.
os._exit(0)
"""


def test_the_hook_for_gunicorn_records_an_open_stream(server):
    approve("authorize-model", "chat")
    run(GUNICORN, ENDING_WORKER)
    assert [output["output"] for output in outputs()] == [["a"]]


def test_the_service_answers_and_tells_a_stop_from_an_outage(server, monkeypatch):
    write_model("model-1")
    approve("authorize-model", "triage", "--artifact", "model-1")
    monkeypatch.setenv("MODEL", "model-1")
    with uvicorn(SERVICE) as url:
        status, body = get(f"{url}/triage?pulse=135")
        assert (status, json.loads(body)["urgent"]) == (200, True)

        stop("triage")
        assert get(f"{url}/triage?pulse=135")[0] == 403

        server.terminate()
        server.wait()
        assert get(f"{url}/triage?pulse=135")[0] == 503
