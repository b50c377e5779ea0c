"""A call whose end the package does not see is recorded once all the same."""

import json
import os
import signal
import subprocess
import sys
from contextlib import suppress
from hashlib import sha256
from uuid import uuid4

import pytest
from support.waiting import TIMEOUT_SECONDS, wait_until

import althing_ledger as althing

pytestmark = pytest.mark.usefixtures("undisturbed")

UNKNOWN = {"error": "OutcomeUnknown"}

PRELUDE = """
import asyncio, glob, os, signal, sys, threading, time

def wait_for_file(pattern):
    while not glob.glob(os.path.join(os.environ["ALTHING_STATE"], pattern)):
        time.sleep(0.01)

def wait_until_reserved():
    wait_for_file("spool/*/waiting/[0-9]*")
    _worker.hand_over(int).wait(60)  # The worker has finished reserving.

def die():
    os.kill(os.getpid(), signal.SIGKILL)
"""

GUARD = """
import althing_ledger as althing
from althing_ledger import _transport, _worker

_transport.TIMEOUT = _transport.KEPT_TIMEOUT = 60
guard = althing.audited(sys.argv[1], request=lambda case: sys.argv[2])
"""

KILLED = {
    "plain": "guard(lambda case: (wait_until_reserved(), die()))('a')",
    "coroutine": """
@guard
async def predict(case):
    await asyncio.to_thread(wait_until_reserved)
    die()

asyncio.run(predict("a"))
""",
    "stream": """
stream = guard(lambda case: iter("ab"))("a")
next(stream)
wait_until_reserved()
die()
""",
    "gevent": """
import gevent.monkey
gevent.monkey.patch_all()
guard(lambda case: (wait_until_reserved(), die()))("a")
""",
}


@pytest.fixture(scope="module")
def own_model(founded):
    """Killed calls leave leases, which other tests must not see."""
    founded.grant("authorize-model", "urn:model:team/killed")
    return "team/killed"


@pytest.fixture
def request_id():
    return uuid4().hex


def run(model, request_id, program, before_import="", code=-signal.SIGKILL):
    command = [sys.executable, "-c", PRELUDE + before_import + GUARD + program, model, request_id]
    assert subprocess.run(command, timeout=TIMEOUT_SECONDS).returncode == code


def waiting(ledger):
    verified = ledger.cli.attempt("records", "verify", "--json", "--state", os.environ["ALTHING_STATE"])
    return json.loads(verified.stdout)["completeness"]["waiting"]


def outcomes(ledger, request_id):
    return [json.loads(record["output"]) for record in ledger.records("--request", request_id)]


@pytest.mark.parametrize("kind", KILLED)
def test_a_killed_call_is_counted_as_waiting_and_then_recorded(ledger, own_model, request_id, kind):
    run(own_model, request_id, KILLED[kind])
    assert waiting(ledger) == 1
    assert althing.deliver() == 0

    [record] = ledger.records("--request", request_id)
    assert json.loads(record["output"]) == UNKNOWN
    assert record["judgement"]["reason"] == "granted"
    assert record in ledger.records("--hash", sha256(b'{"case": "a"}').hexdigest())


@pytest.mark.parametrize("key", ["person", "user_id"])
def test_forget_takes_a_killed_calls_person_and_input_out_of_the_spool(ledger, own_model, request_id, tmp_path, key):
    program = f"""
guard = althing.audited(sys.argv[1], request=lambda _: sys.argv[2], ward="oncology", {key}=lambda _: "anna-lind")
guard(lambda case: (wait_for_file("spool/*/leases/[0-9]*"), wait_until_reserved(), die()))("chest pain")
"""
    run(own_model, request_id, program)

    def spooled():
        return "".join(file.read_text() for file in tmp_path.glob("spool/*/*/*"))

    ledger.cli.attempt("records", "forget", "another", "--state", tmp_path)
    assert "chest pain" in spooled()
    ledger.cli.attempt("records", "forget", "anna-lind", "--state", tmp_path)
    assert "chest pain" not in spooled() and "anna-lind" not in spooled()

    assert althing.deliver() == 0
    althing.follow_up(request_id, outcome="recovered")
    call, follow_up = ledger.records("--request", request_id)
    assert (call["judgement"]["reason"], call["erased"], follow_up["erased"]) == ("granted", True, True)


def test_a_child_that_outlives_its_killed_parent_does_not_hide_the_call(ledger, own_model, request_id, tmp_path):
    program = """
@guard
def predict(case):
    wait_until_reserved()
    if not os.fork():
        wait_for_file("done")
        os._exit(0)
    die()

predict("a")
"""
    try:
        run(own_model, request_id, program)
        wait_until(lambda: althing.deliver() == 0 and outcomes(ledger, request_id), "the record")
    finally:
        (tmp_path / "done").touch()
    assert outcomes(ledger, request_id) == [UNKNOWN]


@pytest.mark.parametrize("moment", ["die()", "(exchange(*arguments), die())"], ids=["before", "after"])
def test_a_kill_as_the_record_is_sent_leaves_only_the_real_one(ledger, own_model, request_id, moment):
    program = f"""
from althing_ledger import _server

exchange = _server.exchange
_server.exchange = lambda *arguments: {moment} if "/records/" in arguments[2].path else exchange(*arguments)

@guard
def predict(case):
    wait_until_reserved()
    return [1]

predict("a")
"""
    run(own_model, request_id, program)
    assert althing.deliver() == 0
    assert outcomes(ledger, request_id) == [[1]]


def test_a_running_call_is_neither_counted_nor_delivered(ledger, own_model, request_id, tmp_path):
    def is_reserved():
        with suppress(FileNotFoundError):
            return any(request_id in file.read_text() for file in tmp_path.glob("spool/*/waiting/[0-9]*"))

    @althing.audited(own_model, request=lambda: request_id)
    def predict():
        wait_until(is_reserved, "the reservation")
        althing.deliver()
        return [waiting(ledger)]

    predict()
    wait_until(lambda: althing.deliver() == 0)
    assert outcomes(ledger, request_id) == [[0]]


def test_a_normal_exit_records_a_daemon_threads_call_and_ends_its_lease(ledger, model, request_id):
    program = """
threading.Thread(target=guard(lambda case: threading.Event().wait()), args=["a"], daemon=True).start()
wait_for_file("spool/*/leases/[0-9]*")
"""
    run(model, request_id, program, code=0)
    assert ledger.leases(model) == []
    assert outcomes(ledger, request_id) == [UNKNOWN]
    assert waiting(ledger) == 0


def test_a_call_that_ends_in_a_later_exit_handler_is_recorded_once(ledger, model, request_id):
    before_import = """
import atexit
may_end = threading.Event()
atexit.register(lambda: (may_end.set(), thread.join()))
"""
    program = """
thread = threading.Thread(target=guard(lambda case: may_end.wait()), args=["a"], daemon=True)
thread.start()
wait_for_file("spool/*/leases/[0-9]*")
"""
    run(model, request_id, program, before_import, code=0)
    assert althing.deliver() == 0
    assert outcomes(ledger, request_id) == [UNKNOWN]
    assert ledger.leases(model) == []


def test_a_call_that_an_interrupt_keeps_from_ending_is_recorded(ledger, own_model, request_id):
    althing.allowed(own_model, kind="model", request=request_id).__enter__()
    assert wait_until(lambda: outcomes(ledger, request_id), "the record") == [UNKNOWN]


def test_slow_calls_leave_half_of_the_descriptors_to_the_service(ledger, own_model, request_id):
    program = """
import resource

resource.setrlimit(resource.RLIMIT_NOFILE, (64, 64))
streams = [guard(lambda case: iter("ab"))(case) for case in range(70)]
time.sleep(0.3)
for _ in range(2):  # The worker looks for slow calls between two jobs.
    _worker.hand_over(int).wait(60)
files = [open(os.devnull) for _ in range(20)]
die()
"""
    run(own_model, request_id, program)
    assert 0 < waiting(ledger) <= 32


def test_a_call_is_recorded_in_the_ledger_that_allowed_it(machine):
    althing.init_ledger(machine.ledger, model="chat")
    althing.audited("chat", request=lambda: "left")(lambda: althing.use_ledger(None))()
    althing.use_ledger(machine.ledger)
    assert althing.deliver() == 0
    assert len(machine.lines("records", "find", "--ledger", machine.ledger, "--request", "left")) == 1
