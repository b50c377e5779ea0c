"""Prints the CPU time that recording adds to a call, beside that of a plain hash-chained logger.

It counts this process only; the server's time comes on top. It needs NumPy, pandas and the `althing` command.
"""

import json
import os
import pickle
import statistics
import tempfile
import time
from collections.abc import Callable
from hashlib import sha256
from pathlib import Path
from typing import Any

import numpy
import pandas

import althing_ledger as althing

CALLS = 15


def model(case: Any) -> float:
    return 0.93


def plainly_logged(path: Path) -> Callable[[Any], float]:
    """Hashes the input's pickle, and appends a chained line durably. It checks nothing."""
    previous = ""

    def call(case: Any) -> float:
        nonlocal previous
        result = model(case)
        input_hash = sha256(pickle.dumps(case)).hexdigest()
        line = json.dumps({"previous": previous, "time": time.time(), "input": input_hash, "output": result})
        previous = sha256(line.encode()).hexdigest()
        with open(path, "a") as log:
            print(line, file=log, flush=True)
            os.fsync(log.fileno())
        return result

    return call


def hash_values(case: Any) -> Any:
    if isinstance(case, pandas.DataFrame):
        return {"columns": list(case.columns), "values": althing.hash_arrays(case.to_numpy())}
    return althing.hash_arrays(case)


def milliseconds(function: Callable[[Any], float], case: Any) -> float:
    times = []
    for _ in range(CALLS):
        started = time.process_time()
        function(case)
        times.append(time.process_time() - started)
    return statistics.median(times) * 1000


def main(directory: Path) -> None:
    os.environ.update(ALTHING_KEYS=str(directory / "keys"), ALTHING_STATE=str(directory / "state"))
    althing.init_ledger(directory / "ledger", model="scorer")
    random = numpy.random.default_rng(0)
    cases = {
        "a row of 10 numbers": {f"x{column}": random.random() for column in range(10)},
        "a 1 MB image, uint8": random.integers(0, 256, (580, 600, 3), dtype="uint8"),
        "a 1 MB image, float32": random.random((512, 512), dtype="float32"),
        "a frame of 10,000 x 10 floats": pandas.DataFrame(random.random((10_000, 10))),
    }
    loggers = {
        "plain logger": plainly_logged(directory / "plain.jsonl"),
        "defaults": althing.audited("scorer")(model),
        "input_as": althing.audited("scorer", input_as=hash_values)(model),
    }
    for name, case in cases.items():
        times = [f"{logger} {milliseconds(function, case):.1f} ms" for logger, function in loggers.items()]
        print(f"{name}: {', '.join(times)}")
    althing.use_ledger(None)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        main(Path(temporary))
