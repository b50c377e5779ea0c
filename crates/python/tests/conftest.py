"""A ledger of two members, served by the program that the environment variable ALTHING names."""

import json
import os
import signal
import socket
import subprocess
import time
from pathlib import Path

import pytest

import althing_ledger as althing

MODEL, AGENT = "did:example:sepsis-warning", "did:example:booker"


def wait_for(condition):
    for _ in range(6_000):
        if condition():
            return
        time.sleep(0.01)
    raise TimeoutError


class Ledger:
    """A ledger, and its server, which can be killed."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.address = f"127.0.0.1:{free.getsockname()[1]}"
        for name in ("clinic", "university"):
            self.run("key", "new", name)
        self.run("init", "--name", "Hospitals", "--founder", "clinic", "--founder", "university")
        self.grant("authorize-model", MODEL, "--scope", "environment=prod", "--version", "4.0")
        self.grant("authorize-agent", AGENT, "--scope", "tool=refill", "--scope", "max_amount=20")

    def run(self, *arguments: str) -> str:
        places = {f"ALTHING_{name.upper()}": str(self.directory / name) for name in ("ledger", "keys", "state")}
        command = [os.environ.get("ALTHING", "althing"), *arguments, "--no-input", "--quiet", "--json"]
        return subprocess.run(command, env=os.environ | places, check=True, stdout=subprocess.PIPE, text=True).stdout

    def grant(self, *terms: str) -> None:
        proposal = self.run("propose", *terms, "--title", "A grant", "--approve", "--as", "clinic")
        self.run("vote", json.loads(proposal)["proposal_id"], "approve", "--as", "university")

    def records(self, *which: str) -> list[dict]:
        return [json.loads(line) for line in self.run("records", "find", *which).splitlines()]

    def start(self, *options: str) -> None:
        places = [f"--{name}={self.directory / name}" for name in ("ledger", "keys")]
        command = [os.environ.get("ALTHING", "althing"), "serve", *places, *options]
        self.server = subprocess.Popen(
            [*command, "--listen", self.address, "--log", "error"], stdout=subprocess.DEVNULL
        )
        host, port = self.address.split(":")
        for _ in range(12_000):
            with socket.socket() as client:
                if client.connect_ex((host, int(port))) == 0:
                    return
            time.sleep(0.01)
        raise TimeoutError("the server does not start")

    def kill(self, how: signal.Signals = signal.SIGKILL) -> None:
        self.server.send_signal(how)
        self.server.wait()


@pytest.fixture(scope="session")
def founded(tmp_path_factory: pytest.TempPathFactory) -> Ledger:
    ledger = Ledger(tmp_path_factory.mktemp("althing"))
    # Finalizers and delivery threads can outlive a test, and must not fall back to a developer's own server.
    os.environ.update(ALTHING_URL=f"http://{ledger.address}", ALTHING_STATE=str(ledger.directory / "state"))
    return ledger


@pytest.fixture
def ledger(founded: Ledger, monkeypatch: pytest.MonkeyPatch, tmp_path: Path):
    """The ledger, served, with an empty spool."""
    monkeypatch.setenv("ALTHING_URL", f"http://{founded.address}")
    monkeypatch.setenv("ALTHING_STATE", str(tmp_path))
    founded.start()
    yield founded
    founded.kill()


class Machine:
    """A machine on which nothing is set up."""

    def __init__(self, home: Path) -> None:
        self.ledger = home / "althing-ledger"
        self.log = self.ledger / "records/ledger/00000000000000000001.jsonl"

    def attempt(self, *arguments: str) -> subprocess.CompletedProcess:
        return subprocess.run(["althing", *arguments, "--no-input", "--json"], capture_output=True, text=True)

    def run(self, *arguments: str) -> list[dict]:
        done = self.attempt(*arguments)
        assert done.returncode == 0, done.stdout + done.stderr
        return [json.loads(line) for line in done.stdout.splitlines()]

    def chain(self) -> list[dict]:
        return [json.loads(line) for line in self.log.read_text().splitlines()]


@pytest.fixture
def machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setenv("PATH", f"{Path(os.environ.get('ALTHING', 'althing')).parent}:{os.environ['PATH']}")
    monkeypatch.setenv("HOME", str(tmp_path))
    for name in ("ALTHING_LEDGER", "ALTHING_KEYS", "ALTHING_STATE", "XDG_DATA_HOME", "XDG_STATE_HOME"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.chdir(tmp_path)
    yield Machine(tmp_path)
    althing.use_ledger(None)
