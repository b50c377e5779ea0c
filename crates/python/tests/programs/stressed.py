"""The service that test_stress.py judges: `stressed.py SEED MODEL OTHER_MODEL`.

It makes calls from three threads and two event loops, and disturbs them with garbage collections, cancellations,
signals and forks. Then it behaves as a quiet service does: it sits through a stop, and exits with a stream still open.
It notes what happens in the file `events`, and waits for files that the test creates.
"""

import asyncio
import faulthandler
import gc
import itertools
import json
import logging
import os
import random
import signal
import sys
import threading
import time
import traceback
from contextlib import contextmanager, suppress
from http.client import HTTPConnection

import althing_ledger as althing
from althing_ledger import _idle, _retry

SEED, MODEL, OTHER_MODEL = sys.argv[1:]
CALLS = 40
"""For each of the five callers."""

DELICATE_FILES = ("_leases.py", "_retry.py", "_worker.py", "_transcripts.py", "_pool.py", "threading.py", "thread.py")
EVENTS = os.open("events", os.O_WRONLY | os.O_APPEND | os.O_CREAT)


class Interrupt(BaseException):
    """Stands in for KeyboardInterrupt, which asyncio treats specially."""


class ModelFailure(Exception):
    pass


def note(*event):
    os.write(EVENTS, f"{json.dumps(event)}\n".encode())


def guard(model=MODEL):
    return althing.audited(model, request=lambda name, _: name, team=lambda _, team: team, on_failure="raise")


@guard()
def plain(name, team):
    note("ran", name)
    if name.endswith("7"):
        raise ModelFailure


def must_not_run(name, team):
    note("ran without a yes", name)


@guard()
async def coroutine(name, team):
    note("ran", name)
    await asyncio.sleep(0.001)


def chunks(name, team):
    note("ran", name)
    for chunk in range(3):
        note("worked", name, team, time.time())
        yield chunk


async def async_chunks(name, team):
    for chunk in chunks(name, team):
        yield chunk
        await asyncio.sleep(0.001)


def endless(name, team):
    note("ran", name)
    for chunk in itertools.count():
        note("worked", name, team, time.time())
        yield chunk
        time.sleep(0.05)


@guard()
def returned_stream(name, team):
    return chunks(name, team)


@guard()
async def returned_async_stream(name, team):
    return async_chunks(name, team)


def abandon(stream):
    cycle = [stream]
    cycle.append(cycle)


@contextmanager
def judged():
    try:
        yield
    except (Interrupt, ModelFailure, althing.NotAllowed, althing.NotRecorded):
        pass
    except Exception:
        note("error", traceback.format_exc())


def sync_call(dice, name, team):
    kind = dice.choice(["plain", "denied", "read", "close", "drop", "abandon", "abandon"])
    if kind == "plain":
        plain(name, team)
    elif kind == "denied":
        guard("never-approved")(must_not_run)(name, team)
    else:
        stream = dice.choice([guard()(chunks), returned_stream])(name, team)
        next(stream)
        if kind == "read":
            list(stream)
        elif kind == "close":
            stream.close()
        elif kind == "abandon":
            abandon(stream)


def sync_calls(label):
    dice = random.Random(SEED + label)
    for number in range(CALLS):
        with judged():
            sync_call(dice, f"{label}-{number}", dice.choice("abc"))


async def async_call(kind, is_generator, name, team):
    with judged():
        if kind == "plain":
            await coroutine(name, team)
            return
        stream = guard()(async_chunks)(name, team) if is_generator else await returned_async_stream(name, team)
        await anext(stream)
        if kind == "read":
            async for _ in stream:
                pass
        elif kind == "close":
            await stream.aclose()
        elif kind == "abandon":
            abandon(stream)


async def async_calls(label):
    dice = random.Random(SEED + label)
    for number in range(CALLS):
        kind = dice.choice(["plain", "read", "close", "drop", "abandon"])
        task = asyncio.create_task(async_call(kind, dice.random() < 0.5, f"{label}-{number}", dice.choice("abc")))
        if dice.random() < 0.5:
            await asyncio.wait([task], timeout=dice.random() * 0.03)
            insists = dice.random() < 0.5  # As anyio does, and therefore Starlette and FastAPI.
            while task.cancel() and insists:
                await asyncio.sleep(0)
        await asyncio.wait([task])


class Alarm:
    """Interrupts the main thread, but not during a collection, which finalizes the streams of other calls."""

    def __init__(self):
        self.is_armed = False
        self.is_collecting = False
        signal.signal(signal.SIGALRM, self.ring)
        gc.callbacks.append(self.note_collection)

    def note_collection(self, phase, _):
        self.is_collecting = phase == "start"

    def ring(self, *_):
        if self.is_armed and not self.is_collecting:
            self.is_armed = False
            raise Interrupt


def calls_with_forks_and_signals():
    dice = random.Random(SEED)
    alarm = Alarm()
    for number in range(CALLS):
        name = f"main-{number}"
        if dice.random() < 0.1:
            if not (child := os.fork()):
                with judged():
                    list(returned_stream(name, "forked"))
                os._exit(0)
            os.waitpid(child, 0)
            continue

        note("exposed", name)
        with judged():
            try:
                alarm.is_armed = True
                signal.setitimer(signal.ITIMER_REAL, 0.0001 + dice.random() * 0.05)
                sync_call(dice, name, "exposed")
            finally:
                alarm.is_armed = False
    signal.setitimer(signal.ITIMER_REAL, 0)


def make_disturbed_calls():
    luck = random.Random(SEED).random

    def collect_sometimes(frame, event, _):
        """Since Python 3.12, the collector can run wherever a function starts or a C function returns."""
        if event in ("call", "c_return"):
            is_delicate = frame.f_code.co_filename.endswith(DELICATE_FILES)
            if luck() < (0.01 if is_delicate else 0.0002):
                gc.collect()

    gc.collect()
    gc.freeze()  # This makes a full collection cheap.
    threading.setprofile(collect_sometimes)
    sys.setprofile(collect_sometimes)

    threads = [threading.Thread(target=sync_calls, args=[label]) for label in ("thread-a", "thread-b")]
    threads += [threading.Thread(target=asyncio.run, args=[async_calls(label)]) for label in ("loop-a", "loop-b")]
    for thread in threads:
        thread.start()
    calls_with_forks_and_signals()
    for thread in threads:
        thread.join()
    sys.setprofile(None)
    threading.setprofile(None)


def levels():
    """The threads other than the pool's and the worker, and the descriptors other than kept connections."""
    _idle.close_all()
    threads = [thread for thread in threading.enumerate() if not thread.name.startswith(("althing_", "Dummy"))]
    # A thread whose start was interrupted stays listed, and `threading` doesn't know the spool's timers.
    return sum(thread.is_alive() for thread in threads) + len(_retry._timers.get()), len(os.listdir("/dev/fd"))


def wait_for_levels(threads, descriptors):
    while True:
        gc.collect()
        althing.deliver()
        threads_now, descriptors_now = levels()
        if threads_now <= threads and descriptors_now <= descriptors:
            return
        time.sleep(0.1)


def started(model, function, name):
    """Returns a running stream, even if a busy machine makes some checks time out."""
    for attempt in itertools.count():
        with suppress(althing.Unreachable):
            stream = guard(model)(function)(f"{name}-{attempt}", name)
            next(stream)
            return stream


def sit_through_a_stop():
    gc.disable()  # A quiet service allocates too little for a collection.
    abandon(started(MODEL, chunks, "idle"))
    running = started(MODEL, endless, "stopped")
    note("phase", "running")
    wait_for_file("stopped")
    with judged():
        list(running)
    with judged():
        guard()(must_not_run)("late", "late")


def wait_for_file(name):
    while not os.path.exists(name):
        time.sleep(0.05)


def note_leases(self, method, url, body, *rest, request=HTTPConnection.request):
    if url.startswith("/v1/leases"):
        note("leases", json.loads(body)["leases"])
    return request(self, method, url, body, *rest)


def note_unraisable(failure):
    # A `NotRecorded` waits on disk, and an interrupt can leave http.client with half a response.
    text = "".join(traceback.format_exception(failure.exc_value))
    if failure.exc_type not in (Interrupt, althing.NotRecorded) and "http/client.py" not in text:
        note("error", text)


faulthandler.register(signal.SIGUSR1)
HTTPConnection.request = note_leases
sys.unraisablehook = note_unraisable
# Neither the locks of `logging` nor CPython's lazy imports survive an interrupt.
logging.getLogger("althing_ledger").disabled = True
with judged():
    asyncio.run(coroutine("first", "a"))

levels_before = levels()
make_disturbed_calls()
note("phase", "calm")
wait_for_file("calm")
wait_for_levels(*levels_before)
open_at_exit = started(OTHER_MODEL, chunks, "exit")
sit_through_a_stop()
wait_for_file("leave")
