"""The garbage collector can finalize an abandoned stream in any thread, at any point. That must hang nothing."""

import subprocess
import sys
from pathlib import Path

from conftest import MODEL
from support.waiting import TIMEOUT_SECONDS

import althing_ledger as althing

# Each story has a process of its own, because a deadlock keeps its locks for good.
ABANDONED = f"""
import gc, os, signal, sys, threading
import althing_ledger as althing
from althing_ledger import _leases, _retry

def stream(request, **context):
    guard = althing.audited("{MODEL}", request=lambda: request, version="4.0", environment="prod", **context)
    return guard(lambda: iter("ab"))()

def abandon(request):
    cycle = [stream(request)]
    cycle.append(cycle)

gc.disable()
"""

COLLECTED_AS_A_THREAD_STARTS = """
class Collecting(threading.Thread):
    def start(self):
        # `start` waits for the new thread, which can collect garbage before it reports back.
        collector = threading.Thread(target=gc.collect, daemon=True)
        collector.start()
        collector.join()
        super().start()
"""

COLLECTED_INSIDE_A_WAIT = """
may_collect, has_collected = threading.Event(), threading.Event()

def collect_inside_wait(frame, event, called):
    is_blocking = event == "c_call" and called.__name__ in ("allocate_lock", "get")
    if is_blocking and frame.f_code.co_name == "wait":
        may_collect.wait()
        gc.collect()
        has_collected.set()

threading.setprofile(collect_inside_wait)
"""

COLLECTED_AS_THE_SERVER_RESTARTS = f"""
import subprocess
sys.path.insert(0, {str(Path(__file__).parent)!r})
from support.processes import process_ids

def collect_and_run(*arguments, run=subprocess.run, **options):
    gc.collect()
    restarted.set()
    return run(*arguments, **options)

althing.init_ledger("althing-ledger", model="{MODEL}")
abandon("before")
[server] = process_ids(os.getcwd(), " serve ")
restarted, subprocess.run = threading.Event(), collect_and_run
os.kill(server, signal.SIGKILL)
while not restarted.is_set():
    list(stream("meanwhile"))
list(stream("after"))
"""


def run(*parts):
    subprocess.run([sys.executable, "-c", "\n".join([ABANDONED, *parts])], check=True, timeout=TIMEOUT_SECONDS)


def is_recorded(ledger, request):
    return bool(ledger.records("--request", request))


def test_a_call_goes_on_if_the_thread_of_its_lease_collects_a_stream(ledger):
    story = "abandon('lease'); _leases.Thread = Collecting; assert list(stream('next', team='a')) == ['a', 'b']"
    run(COLLECTED_AS_A_THREAD_STARTS, story)
    assert is_recorded(ledger, "lease")
    assert is_recorded(ledger, "next")


def test_an_outage_loses_nothing_if_the_thread_of_the_spool_collects_a_stream(ledger):
    kill = f"os.kill({ledger.server.pid}, signal.SIGKILL); _retry.EXIT_TIMEOUT = 0"
    story = f"abandon('spool'); last = stream('last'); {kill}; _retry.Thread = Collecting; list(last)"
    run(COLLECTED_AS_A_THREAD_STARTS, story)

    ledger.kill()
    ledger.start()
    assert althing.deliver() == 0
    assert is_recorded(ledger, "spool")
    assert is_recorded(ledger, "last")


def test_a_lease_ends_if_its_own_thread_collects_its_stream(ledger):
    run(COLLECTED_INSIDE_A_WAIT, "abandon('own'); may_collect.set(); has_collected.wait()")
    assert is_recorded(ledger, "own")


def test_a_call_goes_on_if_a_stream_is_collected_while_it_restarts_the_private_server(machine):
    run(COLLECTED_AS_THE_SERVER_RESTARTS)
    for request in "before", "after":
        assert machine.lines("records", "find", "--ledger", "althing-ledger", "--request", request)
