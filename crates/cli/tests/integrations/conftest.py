"""Real programs on loopback. `.ci/integrations` installs them."""

import json
import os
import socket
import subprocess
import threading
import time
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path

import openai
import pytest
from provider import Provider

ALTHING = os.environ.get("ALTHING", "althing")
ROOT = Path(__file__).parents[4]
MESSAGES = [{"role": "user", "content": "private prompt"}]


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return listener.getsockname()[1]


def wait_until(condition, process=None):
    deadline = time.monotonic() + 300
    while not condition():
        assert time.monotonic() < deadline and (process is None or process.poll() is None)
        time.sleep(0.1)


def status_of(port, path):
    try:
        with closing(HTTPConnection("127.0.0.1", port, timeout=30)) as connection:
            connection.request("GET", path)
            return connection.getresponse().status
    except OSError:
        return None


def client_for(port):
    return openai.OpenAI(base_url=f"http://127.0.0.1:{port}/v1", api_key="sk-application", max_retries=0, timeout=120)


class Machine:
    """One member's keys, ledger and state."""

    def __init__(self, directory, name):
        places = {f"ALTHING_{place.upper()}": str(directory / name / place) for place in ("ledger", "keys", "state")}
        self.env = os.environ | places
        self.port = free_port()
        self.url = f"http://127.0.0.1:{self.port}"
        self.run("key", "new", name)

    def run(self, *arguments):
        command = [ALTHING, "--no-input", "--json", *arguments]
        result = subprocess.run(command, env=self.env, capture_output=True, text=True, check=False)
        assert result.returncode == 0, result
        return [json.loads(line) for line in result.stdout.splitlines()]

    def propose(self, *proposal):
        return self.run("propose", *proposal, "--title", "Test", "--approve")[0]["proposal_id"]

    def token(self, scope):
        return self.run("token", "create", scope, "--scope", scope)[0]["secret"]

    def serve(self, start):
        options = ["--listen", f"127.0.0.1:{self.port}", "--access", "tokens", "--log", "error"]
        self.server = start(ALTHING, "serve", *options, env=self.env)
        wait_until(lambda: status_of(self.port, "/readyz") == 200, self.server)


@pytest.fixture
def start():
    """Starts processes that end with the test."""
    processes = []

    def spawn(*command, **options):
        processes.append(subprocess.Popen(list(map(str, command)), stdin=subprocess.DEVNULL, **options))
        return processes[-1]

    yield spawn
    for process in reversed(processes):
        process.kill()
        process.wait()


@pytest.fixture
def clinic(tmp_path, start):
    """A group of one, whose proposals pass at once."""
    machine = Machine(tmp_path, "clinic")
    machine.run("init", "--name", "Clinic", "--founder", "clinic")
    machine.serve(start)
    return machine


@pytest.fixture
def provider():
    with Provider() as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()
