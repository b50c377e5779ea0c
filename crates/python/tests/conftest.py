"""A ledger of two members, served by the program that the environment variable ALTHING names."""

import json
import math
import os
import signal
import subprocess
from pathlib import Path
from uuid import uuid4

import pytest
from support.ports import free_port, wait_for_port
from support.program import ALTHING, Runner, places

import althing_ledger as althing
from althing_ledger._call_records import unsent_records

MODEL, AGENT = "did:example:sepsis-warning", "did:example:booker"
PROGRAMS = Path(__file__).parent / "programs"


def self_signed(directory: Path) -> tuple[str, str]:
    certificate, key = str(directory / "certificate.pem"), str(directory / "key.pem")
    names = ["-subj", "/CN=test", "-addext", "subjectAltName=IP:127.0.0.1"]
    create = ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", key, "-out", certificate, *names]
    subprocess.run(create, check=True, capture_output=True)
    return certificate, key


class Ledger:
    """A ledger, and its server, which can be killed."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.port = free_port()
        self.address = f"127.0.0.1:{self.port}"
        for name in ("clinic", "university"):
            self.cli.run("key", "new", name)
        self.cli.run("init", "--name", "Hospitals", "--founder", "clinic", "--founder", "university")
        self.grant("authorize-model", MODEL, "--scope", "environment=prod", "--version", "4.0")
        self.grant("authorize-agent", AGENT, "--scope", "tool=refill", "--scope", "max_amount=20")

    @property
    def cli(self) -> Runner:
        """The program in the current environment, which tests change."""
        return Runner(env=os.environ | places(self.directory))

    def grant(self, *terms: str) -> None:
        proposal = self.cli.run("propose", *terms, "--title", "A grant", "--approve", "--as", "clinic")
        # Approving a revoked grant again takes a vote.
        if not proposal.get("decision"):
            self.cli.run("vote", proposal["proposal_id"], "approve", "--as", "clinic")
        self.cli.run("vote", proposal["proposal_id"], "approve", "--as", "university")

    def records(self, *which: str) -> list[dict]:
        return self.cli.lines("records", "find", *which)

    def requests(self, model: str) -> list[str]:
        """The ids of a model's recorded calls, sorted."""
        records = self.records("--subject", f"urn:model:{model}")
        return sorted(record["request"] for record in records if record["kind"] == "prediction")

    def leases(self, model: str) -> list[dict]:
        return [lease for lease in self.cli.run("leases")["leases"] if model in lease["subject"]]

    def start(self, *options: str, is_open: bool = True) -> None:
        """Access is open by default, because tests change the state directory and put proxies in between."""
        directories = [f"--{name}={self.directory / name}" for name in ("ledger", "keys")]
        command = [ALTHING, "serve", *directories, *options]
        if is_open:
            command += "--access", "open"
        self.server = subprocess.Popen(
            [*command, "--listen", self.address, "--log", "error"], stdout=subprocess.DEVNULL
        )
        wait_for_port(self.port, process=self.server)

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
    monkeypatch.setattr("althing_ledger._waiting._failing_since", {})
    founded.start()
    yield founded
    for record in unsent_records():  # They would be sent during a later test.
        record.close()
    founded.kill()


@pytest.fixture
def model(ledger: Ledger) -> str:
    """The name of an approved model that no other test uses."""
    name = f"team/{uuid4().hex}"
    ledger.grant("authorize-model", f"urn:model:{name}")
    return name


@pytest.fixture(scope="session")
def shared_model(founded: Ledger) -> str:
    """An approved model that no test stops. Prefer it, because a member can sign only 100 statements a day."""
    founded.grant("authorize-model", "urn:model:team/shared")
    return "team/shared"


@pytest.fixture
def undisturbed(ledger: Ledger, monkeypatch: pytest.MonkeyPatch) -> None:
    """No stream of an earlier test makes requests, and a busy machine does not look like an outage."""
    monkeypatch.setattr("althing_ledger._transport.TIMEOUT", 60)
    monkeypatch.setattr("althing_ledger._transport.KEPT_TIMEOUT", 60)
    althing.use_ledger(None)


@pytest.fixture
def no_wait(monkeypatch: pytest.MonkeyPatch) -> None:
    """As if each outage had already lasted too long for calls to wait."""
    monkeypatch.setattr("althing_ledger._waiting.WAIT", -math.inf)


class Machine(Runner):
    """A machine on which nothing is set up."""

    def __init__(self, home: Path) -> None:
        super().__init__()
        self.ledger = home / "althing-ledger"
        self.log = self.ledger / "records/ledger/00000000000000000001.jsonl"

    def chain(self) -> list[dict]:
        return [json.loads(line) for line in self.log.read_text().splitlines()]


@pytest.fixture
def machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setenv("PATH", f"{ALTHING.parent}:{os.environ['PATH']}")
    monkeypatch.setenv("HOME", str(tmp_path))
    for name in ("ALTHING_LEDGER", "ALTHING_KEYS", "ALTHING_STATE", "XDG_DATA_HOME", "XDG_STATE_HOME"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.chdir(tmp_path)
    yield Machine(tmp_path)
    althing.use_ledger(None)
