"""Prints how long a server takes to confirm a stop, for each pair of a program and a copy of the package:

    python benchmarks/confirmation.py /path/to/althing . /path/to/an/earlier/althing /path/to/its/crates/python

The pairs take turns, so that a busy machine affects them alike.
"""

import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

ROUNDS = 7

SERVICE = """
import contextlib, time, althing_ledger as althing
predict = althing.audited("scorer")(lambda: 0.93)
print(predict(), flush=True)
while True:
    time.sleep(0.02)
    with contextlib.suppress(althing.NotAllowed):
        predict()
"""


def seconds_to_confirm(program: str, package: str, has_service: bool, directory: Path) -> float:
    """From the end of `althing stop` to the server's signed report."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith("ALTHING_")}
    environment |= {f"ALTHING_{name.upper()}": str(directory / name) for name in ("ledger", "keys", "state")}
    environment["PYTHONPATH"] = package

    def run(command: str) -> bytes:
        arguments = [program, "--no-input", "--json", *command.split()]
        return subprocess.run(arguments, env=environment, check=True, capture_output=True).stdout

    for command in "key new a", "init --name A --founder a", "propose authorize-model scorer --title A --approve":
        run(command)

    with ExitStack() as processes:

        def start(*command: str) -> bytes:
            process = processes.enter_context(subprocess.Popen(command, env=environment, stdout=subprocess.PIPE))
            processes.callback(process.kill)
            assert process.stdout
            return process.stdout.readline()

        served = start(program, "serve", "--listen", "127.0.0.1:0", "--log", "error", "--json")
        environment["ALTHING_URL"] = json.loads(served)["url"]
        if has_service:
            start(sys.executable, "-c", SERVICE)
        time.sleep(1)

        # A command would confirm the stop itself, so this watches the files.
        confirmations = directory / "ledger/confirmations-v1"
        known = set(confirmations.iterdir())
        run("stop scorer --revoke --reason Benchmark")
        started = time.perf_counter()
        while set(confirmations.iterdir()) <= known:
            time.sleep(0.005)
        return time.perf_counter() - started


def compare(pairs: list[tuple[str, str]]) -> None:
    print(f"| median, s | {' | '.join(program for program, _ in pairs)} |")
    for has_service, name in (True, "beside a service of quick calls"), (False, "without a service"):
        samples: dict[tuple[str, str], list[float]] = {pair: [] for pair in pairs}
        for program, package in pairs * ROUNDS:
            with tempfile.TemporaryDirectory() as directory:
                samples[program, package].append(seconds_to_confirm(program, package, has_service, Path(directory)))
        print(f"| {name} | {' | '.join(f'{statistics.median(seconds):.2f}' for seconds in samples.values())} |")


if __name__ == "__main__":
    compare(list(zip(sys.argv[1::2], sys.argv[2::2], strict=True)))
