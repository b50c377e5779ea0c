"""Prints what calls cost a service, for each directory that holds a copy of the package:

    python benchmarks/in_a_service.py . /path/to/an/earlier/release/crates/python

The copies take turns with one server, so that a busy machine affects them alike. It needs the `althing` command.
"""

import asyncio
import fcntl
import json
import logging
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import althing_ledger as althing

ROUNDS = {"healthy": 21, "troubled": 3}
TIMED_CALLS = 40
COUNTED_CALLS = 200
BACKLOG = 5_000

Figures = dict[str, float]


def predict(case: int) -> float:
    return 0.93


async def predict_async(case: int) -> float:
    return 0.93


def chat(case: int) -> Iterator[str]:
    yield from "abc"


def time_calls(name: str, call: Callable[[int], object]) -> Figures:
    """The CPU time includes the package's own threads, but not the server."""
    call(0)
    seconds = []
    cpu_before = time.process_time()
    for case in range(TIMED_CALLS):
        started = time.perf_counter()
        call(case)
        seconds.append(time.perf_counter() - started)
    cpu_seconds = (time.process_time() - cpu_before) / TIMED_CALLS
    return {f"{name}, ms": statistics.median(seconds) * 1000, f"{name}, ms of CPU": cpu_seconds * 1000}


def count_traffic(call: Callable[[int], object]) -> Figures:
    counts = {"connections": 0, "requests": 0}

    def count(event: str, arguments: tuple[Any, ...]) -> None:
        if event == "socket.connect":
            counts["connections"] += 1
        elif event == "http.client.send" and arguments[1].startswith((b"GET ", b"POST ")):
            counts["requests"] += 1

    sys.addaudithook(count)
    for case in range(COUNTED_CALLS):
        call(case)
    return {f"{name} for {COUNTED_CALLS} calls": number for name, number in counts.items()}


def time_beside_a_backlog(call: Callable[[int], object]) -> Figures:
    """Holds the spool's turn, as another worker does while it delivers the backlog."""
    spool = althing._spool.spool_directory()
    (spool / "waiting").mkdir(parents=True, exist_ok=True)
    records = [spool / "waiting" / f"{number}-earlier" for number in range(BACKLOG)]
    with open(spool / "turn", "w") as turn:
        fcntl.flock(turn, fcntl.LOCK_EX)
        for record in records:
            record.write_text("/v1/records/follow-up\n{}")
        figures = time_calls(f"a plain call with {BACKLOG:,} records waiting", call)
        for record in records:
            record.unlink()
    return figures


def measure(situation: str) -> Figures:
    logging.disable(logging.WARNING)
    audited = althing.audited("scorer")
    plain = audited(predict)
    coroutine = audited(predict_async)
    stream = audited(chat)
    loop = asyncio.new_event_loop()

    if situation == "troubled":
        return count_traffic(plain) | time_beside_a_backlog(plain)

    figures = time_calls("a plain call", plain)
    figures |= time_calls("an async call", lambda case: loop.run_until_complete(coroutine(case)))
    return figures | time_calls("a stream of three chunks", lambda case: list(stream(case)))


def start_server(directory: Path) -> "subprocess.Popen[bytes]":
    os.environ.update({f"ALTHING_{name.upper()}": str(directory / name) for name in ("ledger", "keys", "state")})
    os.environ.pop("ALTHING_TOKEN", None)
    for command in "key new a", "init --name A --founder a", "propose authorize-model scorer --title A --approve":
        subprocess.run(["althing", "--no-input", *command.split()], check=True, capture_output=True)

    serve = ["althing", "serve", "--listen", "127.0.0.1:0", "--log", "error", "--json"]
    server = subprocess.Popen(serve, stdout=subprocess.PIPE)
    assert server.stdout
    os.environ["ALTHING_URL"] = json.loads(server.stdout.readline())["url"]
    return server


def compare(packages: list[str], directory: Path) -> None:
    samples: dict[str, dict[str, list[float]]] = defaultdict(lambda: defaultdict(list))
    with start_server(directory) as server:
        try:
            for situation, rounds in ROUNDS.items():
                for package in packages * rounds:
                    command = [sys.executable, __file__, "--measure", situation]
                    output = subprocess.check_output(command, env=os.environ | {"PYTHONPATH": package})
                    for name, figure in json.loads(output).items():
                        samples[name][package].append(figure)
        finally:
            server.kill()

    print(f"| median | {' | '.join(packages)} |")
    for name, by_package in samples.items():
        medians = [f"{statistics.median(by_package[package]):.3g}" for package in packages]
        print(f"| {name} | {' | '.join(medians)} |")


if __name__ == "__main__":
    if sys.argv[1:2] == ["--measure"]:
        print(json.dumps(measure(sys.argv[2])))
    else:
        with tempfile.TemporaryDirectory() as temporary:
            compare(sys.argv[1:] or ["."], Path(temporary))
