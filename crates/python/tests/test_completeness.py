"""Every call that ran is recorded or counted, through kills, outages and cuts. ALTHING_SEEDS=100 tries more."""

import json
import os
import random
import signal
import subprocess
import sys
from contextlib import suppress

import pytest
from conftest import MODEL, Ledger
from support.waiting import wait_until

WORKER = f"""
import sys
import althing_ledger as althing

@althing.audited("{MODEL}", request=lambda case: case, version="4.0", environment="prod")
def predict(case):
    print("running", flush=True)
    sys.stdin.readline()

while case := sys.stdin.readline().strip():
    predict(case)
    print("returned", flush=True)
"""

FAULTS = ["kill the worker", "kill it in a call", "end the worker", "kill the server", "stop the server", "cut power"]


class Service:
    """A worker and its server. It knows which calls have run only from the worker's own output."""

    def __init__(self, ledger):
        self.ledger = ledger
        self.log = ledger.directory / "ledger/records/ledger/00000000000000000001.jsonl"
        self.ended = set()
        self.calls = 0
        self.most_waiting = 0
        self.worker = None
        ledger.start()

    def tell(self, line, answer):
        print(line, file=self.worker.stdin, flush=True)
        assert self.worker.stdout.readline() == f"{answer}\n"

    def begin_call(self):
        self.restart_server()
        if self.worker is None:
            command = [sys.executable, "-c", WORKER]
            self.worker = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.calls += 1
        self.tell(f"case-{self.calls}", "running")

    def end_call(self):
        self.tell("", "returned")
        self.ended.add(f"case-{self.calls}")

    def is_call_reserved(self):
        with suppress(FileNotFoundError):  # A record was delivered meanwhile.
            return f"case-{self.calls}" in self.spooled()

    def spooled(self):
        files = self.ledger.directory.glob("state/spool/*/waiting/[0-9]*")
        return [json.loads(file.read_text().splitlines()[1])["request"] for file in files]

    def end_worker(self, is_killed):
        if self.worker:
            if is_killed:
                self.worker.kill()
            self.worker.communicate()
        self.worker = None

    def restart_server(self):
        if self.ledger.server.poll() is not None:
            self.ledger.start()

    def suffer(self, fault):
        if fault == "kill it in a call":
            self.begin_call()
            wait_until(self.is_call_reserved, "the call's reservation")
            self.ended.add(f"case-{self.calls}")
        if fault in ("kill the worker", "kill it in a call", "end the worker"):
            self.end_worker(is_killed=fault != "end the worker")
            return

        # The server goes away between a call's check and its record.
        self.begin_call()
        self.ledger.kill(signal.SIGTERM if fault == "stop the server" else signal.SIGKILL)
        self.end_call()
        if fault == "cut power":
            self.end_worker(is_killed=True)
            with open(self.log, "a") as log:
                log.write('{"')  # The start of a line that was never acknowledged.

    def account(self):
        return json.loads(self.ledger.cli.attempt("records", "verify", "--json").stdout)["completeness"]

    def check(self):
        """Stops everything, so that the ledger and the spool are read at one instant."""
        self.end_worker(is_killed=True)
        self.ledger.kill(signal.SIGTERM)
        recorded = [record["request"] for record in self.ledger.records()]
        waiting = self.spooled()
        self.most_waiting = max(self.most_waiting, len(waiting))

        assert {*recorded, *waiting} == self.ended
        assert len(recorded) == len(set(recorded))
        account = self.account()
        assert account["anchored"] + account["not_anchored"] == len(recorded)
        assert (account["waiting"], account["refused"], account["missing"]) == (len(waiting), 0, 0)


@pytest.mark.parametrize("seed", range(int(os.environ.get("ALTHING_SEEDS", "2"))))
def test_every_call_that_ran_is_recorded_or_counted(tmp_path, monkeypatch, request, seed):
    choices = random.Random(seed)
    ledger = Ledger(tmp_path)
    # The server and the commands have to find one member's keys, as on a real machine.
    for file in tmp_path.glob("keys/**/university*"):
        file.unlink()
    monkeypatch.setenv("ALTHING_URL", f"http://{ledger.address}")
    monkeypatch.setenv("ALTHING_STATE", str(tmp_path / "state"))
    service = Service(ledger)
    request.addfinalizer(ledger.kill)
    request.addfinalizer(lambda: service.end_worker(is_killed=True))

    service.begin_call()
    service.end_call()
    for fault in choices.sample(FAULTS, len(FAULTS)):
        service.suffer(fault)
        if choices.random() < 0.3 or (fault == "kill the server" and not service.most_waiting):
            service.check()
        if choices.random() < 0.5:
            service.restart_server()
        for _ in range(choices.randrange(4)):
            service.begin_call()
            service.end_call()
    assert service.most_waiting

    # After a clean shutdown, everything is anchored, so every record that is cut off is missed.
    service.begin_call()
    service.end_call()
    service.end_worker(is_killed=False)
    service.check()
    assert service.account()["anchored"] == len(service.ended)
    lines = service.log.read_text().splitlines(keepends=True)
    # A delivery can share a batch with a call, and half a batch is missing as a whole.
    kept = choices.choice([number for number, line in enumerate(lines) if json.loads(line)["batch"][0] == 1])
    service.log.write_text("".join(lines[:kept]))
    assert service.account()["missing"] == len(service.ended) - kept
