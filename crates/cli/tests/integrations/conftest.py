"""Real programs on loopback. `.ci/integrations` installs them."""

import os
import subprocess
import threading
from contextlib import closing
from http.client import HTTPConnection

import openai
import pytest
from provider import Provider
from support.ports import free_port
from support.program import ALTHING, Runner, places
from support.waiting import wait_until

MESSAGES = [{"role": "user", "content": "private prompt"}]


def status_of(port, path):
    try:
        with closing(HTTPConnection("127.0.0.1", port, timeout=30)) as connection:
            connection.request("GET", path)
            return connection.getresponse().status
    except OSError:
        return None


def wait_for_ok(port, path, server):
    # LiteLLM is slow to start, especially on a busy machine.
    wait_until(lambda: status_of(port, path) == 200, f"status 200 at {path}", process=server, timeout=300)


def client_for(port):
    return openai.OpenAI(base_url=f"http://127.0.0.1:{port}/v1", api_key="sk-application", max_retries=0, timeout=120)


class Machine(Runner):
    """One member's keys, ledger and state."""

    def __init__(self, directory, name):
        super().__init__(env=os.environ | places(directory / name))
        self.port = free_port()
        self.url = f"http://127.0.0.1:{self.port}"
        self.run("key", "new", name)

    def propose(self, *proposal):
        proposed = self.run("propose", *proposal, "--title", "Test", "--approve")
        # Approving a revoked grant again takes a vote.
        if not proposed.get("decision"):
            self.run("vote", proposed["proposal_id"], "approve")
        return proposed["proposal_id"]

    def token(self, scope):
        return self.run("token", "create", scope, "--scope", scope)["secret"]

    def serve(self, start):
        options = ["--listen", f"127.0.0.1:{self.port}", "--access", "tokens", "--log", "error"]
        self.server = start(ALTHING, "serve", *options, env=self.env)
        wait_for_ok(self.port, "/readyz", self.server)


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
