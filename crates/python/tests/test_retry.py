"""Records that wait after an outage are delivered although no further call is made."""

import fcntl
import os
import signal
import subprocess
import sys
from contextlib import suppress

import pytest
from conftest import MODEL
from support.waiting import wait_until

import althing_ledger as althing
from althing_ledger import _retry, _spool

SERVICE = f"""
import os, sys
import althing_ledger as althing
from althing_ledger import _retry

_retry.INTERVAL = float(sys.argv[1])

@althing.audited("{MODEL}", request=lambda case: case, version="4.0", environment="prod")
def predict(case):
    print("running", flush=True)
    sys.stdin.readline()

while line := sys.stdin.readline():
    if line != "fork\\n":
        predict(line.strip())
    elif os.fork():
        os._exit(0)  # As when a service becomes a daemon. The timer's thread ends with the parent.
    print("done", flush=True)
"""

NEVER = 3600


@pytest.fixture
def start(ledger):
    """Starts a service, and kills the server during each of its calls."""
    services = []

    def start_service(interval, *steps):
        command = [sys.executable, "-c", SERVICE, str(interval)]
        service = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        services.append(service)
        for step in steps:
            print(step, file=service.stdin, flush=True)
            if step != "fork":
                if ledger.server.poll() is not None:
                    ledger.start()
                assert service.stdout.readline() == "running\n"
                ledger.kill()
                print(file=service.stdin, flush=True)
            assert service.stdout.readline() == "done\n"
        return service

    yield start_service
    for service in services:
        service.stdin.close()
        service.stdout.read()
        service.wait()


def waiting(state):
    return list(state.glob("spool/*/waiting/[0-9]*"))


@pytest.mark.parametrize("steps", [["idle"], ["parent", "fork", "child"]])
def test_an_idle_service_delivers_after_the_outage(ledger, start, tmp_path, steps):
    start(0.05, *steps)
    ledger.start()
    wait_until(lambda: not waiting(tmp_path))
    assert len(ledger.records("--request", steps[-1])) == 1


def test_a_restarted_service_delivers_what_a_killed_one_left(ledger, start, tmp_path):
    start(NEVER, "left").send_signal(signal.SIGKILL)
    start(0.05)
    ledger.start()
    wait_until(lambda: not waiting(tmp_path))
    assert len(ledger.records("--request", "left")) == 1


def test_a_service_delivers_when_it_exits(ledger, start):
    service = start(NEVER, "at exit")
    ledger.start()
    service.stdin.close()
    assert service.wait() == 0
    assert len(ledger.records("--request", "at exit")) == 1


def test_a_service_exits_during_an_outage_and_its_records_stay(ledger, start, tmp_path):
    service = start(NEVER, "stays")
    service.stdin.close()
    assert (service.wait(), len(waiting(tmp_path))) == (0, 1)


def test_records_do_not_follow_a_process_to_another_server(ledger, monkeypatch):
    for line in ("first", "second"):
        _spool.keep("/target", line, "waiting")
    sent = []

    def send_and_switch(_, line):
        sent.append(line)
        monkeypatch.setenv("ALTHING_URL", os.environ["ALTHING_URL"] + "/other")

    monkeypatch.setattr(_spool, "send", send_and_switch)
    althing.deliver()
    assert sent == ["first"]


def test_a_backlog_that_another_process_delivers_is_neither_listed_nor_waited_for(ledger, monkeypatch, tmp_path):
    _spool.keep("/v1/records/follow-up", '{"about": "earlier"}', "waiting")
    listed = []
    with open(_spool.spool_directory() / "turn", "w") as turn, monkeypatch.context() as patch:
        fcntl.flock(turn, fcntl.LOCK_EX)
        patch.setattr(_spool, "_waiting", listed.append)
        althing.follow_up("later", outcome="recovered")
        assert _spool.has_work()
    assert listed == []
    assert len(waiting(tmp_path)) == 2


def test_a_torn_file_holds_up_no_other_record(ledger, tmp_path):
    _retry.send_or_keep("/v1/records/follow-up", '{"about": "torn"}', althing.Unreachable())
    waiting(tmp_path)[0].with_name("1-torn").write_bytes(b"\0" * 9)
    assert althing.deliver() == 0
    assert [file.name for file in tmp_path.glob("spool/*/refused/*")] == ["1-torn"]


def test_an_interrupt_while_the_timer_starts_does_not_end_background_delivery(ledger):
    _spool.keep("/v1/records/event", '{"event": "denied", "at": "2020-01-01T00:00:00Z"}', "waiting")
    spool, timers = _spool.spool_directory(), _retry._timers.get()

    def interrupt(_frame, event, _argument):
        """A signal handler can run wherever a function starts."""
        if event == "call" and spool in timers:
            raise KeyboardInterrupt

    with suppress(KeyboardInterrupt):
        sys.setprofile(interrupt)
        try:
            _retry.deliver_later()
        finally:
            sys.setprofile(None)

    _retry.deliver_meanwhile()
    wait_until(lambda: not _spool.has_work(), "the delivery")
