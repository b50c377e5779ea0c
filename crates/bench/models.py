"""Times Althing beside inputs of a real model's size, and of ten times that. It needs numpy, pandas and duckdb.

    python3 models.py PROGRAM [PART...]
"""

import hashlib
import json
import os
import resource
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections import OrderedDict
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any

import duckdb
import numpy
import pandas

sys.path.insert(0, str(Path(__file__).parents[1] / "python"))
import althing_ledger

PROGRAM = os.path.abspath(sys.argv[1])
ROUNDS = 3
SAMPLE_SECONDS = 0.5
"""The kernel counts another process's CPU time in ticks, so quick work is repeated for this long."""

Work = Callable[[], object]
random = numpy.random.default_rng(0)
daemons: list[subprocess.Popen[bytes]] = []

MCP_SERVER = """
import json, sys
rows = {"type": "array", "items": {"properties": {"amount": {"type": "number"}, "note": {"type": "string"}}}}
for line in sys.stdin:
    request = json.loads(line)
    tools = [{"name": "pay", "inputSchema": {"properties": {"rows": rows}}}]
    result = {"tools": tools} if request["method"] == "tools/list" else {"content": []}
    print(json.dumps({"jsonrpc": "2.0", "id": request["id"], "result": result}), flush=True)
"""


def cpu_time() -> float:
    """Of this process, the commands that have ended, and the daemons."""
    ended = resource.getrusage(resource.RUSAGE_CHILDREN)
    seconds = time.process_time() + ended.ru_utime + ended.ru_stime
    for daemon in daemons:
        fields = Path(f"/proc/{daemon.pid}/stat").read_text().rsplit(")", 1)[1].split()
        seconds += (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")
    return seconds


def mean_seconds(work: Work, clock: Callable[[], float]) -> float:
    started, before, runs = time.monotonic(), clock(), 0
    while time.monotonic() < started + SAMPLE_SECONDS:
        work()
        runs += 1
    return (clock() - before) / runs


def compare(name: str, work: Work, peer_name: str, peer: Work, clock: Callable[[], float] = cpu_time) -> None:
    rounds = [(mean_seconds(work, clock), mean_seconds(peer, clock)) for _ in range(ROUNDS)]
    ratios = [ours / theirs for ours, theirs in rounds]
    milliseconds = statistics.median(ours for ours, _ in rounds) * 1000
    figure = f"{statistics.median(ratios):.2f} × as long ({min(ratios):.2f} to {max(ratios):.2f})"
    print(f"| {name}, in {milliseconds:.1f} ms | {peer_name} | {figure} |", flush=True)


def run(*command: str) -> None:
    if (done := subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True)).returncode:
        raise RuntimeError(done.stderr.decode())


def althing(line: str) -> None:
    run(PROGRAM, "--no-input", *line.split())


def openssl(directory: str) -> None:
    run("openssl", "dgst", "-sha256", *map(str, Path(directory).iterdir()))


@contextmanager
def daemon(*arguments: str) -> Iterator[Any]:
    pipes = subprocess.PIPE
    with subprocess.Popen([PROGRAM, *arguments], stdin=pipes, stdout=pipes, stderr=subprocess.DEVNULL) as process:
        daemons.append(process)
        try:
            yield process
        finally:
            daemons.remove(process)
            process.terminate()


@contextmanager
def server() -> Iterator[None]:
    with socket.create_server(("127.0.0.1", 0)) as free:
        address = f"127.0.0.1:{free.getsockname()[1]}"
    os.environ["ALTHING_URL"] = f"http://{address}"
    with daemon("serve", "--listen", address):
        althing_ledger.audited("m")(lambda: None)()  # This waits for the server.
        yield
    del os.environ["ALTHING_URL"]


def audited(result: object, argument: object) -> Work:
    return partial(althing_ledger.audited("m")(lambda case: result), argument)


def arrays(scale: int) -> None:
    def compare_with_hash(name: str, work: Work, array: Any) -> None:
        compare(f"`@audited` with {name}", work, "SHA-256 of the bytes", lambda: hashlib.sha256(array.data).digest())

    images = random.random((32 * scale, 3, 224, 224), dtype="float32")
    logits = random.random((scale, 128, 32_000), dtype="float32")
    cells = random.random((10_000 * scale, 20))
    with server():
        compare_with_hash(f"{len(images)} images", audited("cat", images), images)
        compare_with_hash(f"logits of {logits.shape}", audited(OrderedDict(logits=logits), "Hello"), logits)
        compare_with_hash(f"a frame of {cells.shape}", audited(0.93, pandas.DataFrame(cells)), cells)


def calls(scale: int) -> None:
    hashes = [""]

    def chain(output: Work) -> None:
        entry = {"time": time.time(), "input": hashlib.sha256(b'{"case": 1}').hexdigest(), "output": output()}
        line = json.dumps(entry | {"previous": hashes.pop()})
        hashes.append(hashlib.sha256(line.encode()).hexdigest())
        print(line, file=log, flush=True)
        os.fsync(log.fileno())

    def generate() -> Iterator[str]:
        yield from ["token "] * 500 * scale

    peer = "a hash-chained file with fsync"
    scores = {"risk": [0.93] * scale}
    stream = althing_ledger.audited("m")(generate)
    with server(), open("chain.jsonl", "a") as log:
        name = f"a call with a result of {len(json.dumps(scores))} bytes"
        compare(name, audited(scores, 1), peer, lambda: chain(lambda: scores))
        name = f"a stream of {500 * scale} tokens"
        compare(name, lambda: list(stream()), peer, lambda: chain(lambda: list(generate())))


def files(scale: int) -> None:
    for count, size, clock in (8, scale * 64 << 20, time.monotonic), (20_000 * scale, 4096, cpu_time):
        os.mkdir("m")
        content = random.bytes(size)
        for number in range(count):
            Path(f"m/{number:x}").write_bytes(content)
        name = f"hashing {count} files of {size >> 10} KiB, by `{clock.__name__}`"
        # So many names don't fit on one command line.
        peer = partial(run, "find", "m", "-type", "f", "-exec", "openssl", "dgst", "-sha256", "{}", "+")
        compare(name, partial(althing, "artifact m"), "`openssl dgst`", peer, clock)
        shutil.rmtree("m")


def records(scale: int) -> None:
    count, now = 1_000_000 * scale, int(time.time())
    log = "ledger/records/ledger"
    prompt = hashlib.sha256(b'"case 7"').hexdigest()
    for persons in 0, 10_000:
        shutil.rmtree("ledger/records", ignore_errors=True)
        with open("calls.csv", "w") as rows:
            print("timestamp,model,request_id,prompt,score" + (",patient_id" if persons else ""), file=rows)
            for row in range(count):
                person = f",patient-{row % persons}" if persons else ""
                print(f"{now},m,r{row},case {row},0.{row % 997}{person}", file=rows)
        althing("record prediction calls.csv --input prompt")
        name = f"`find --hash` in {count} records of {persons} persons"
        compare(name, partial(althing, f"records find --hash {prompt}"), "`openssl dgst`", partial(openssl, log))

    numbers = iter(range(1_000, 10_000))
    find = partial(althing, "records find --person patient-7")
    compare("`forget` in those", lambda: althing(f"records forget patient-{next(numbers)}"), "`find --person`", find)


def span(number: int, start: int) -> dict[str, object]:
    attributes = {
        "gen_ai.operation.name": "chat",
        "gen_ai.request.model": "m",
        "gen_ai.input.messages": json.dumps([{"role": "user", "parts": [{"content": f"Refund order {number}?"}]}]),
        "gen_ai.output.messages": json.dumps([{"role": "assistant", "parts": [{"content": "Yes, today."}]}]),
    }
    return {
        "traceId": f"{number + 1:032x}",
        "spanId": f"{number + 1:016x}",
        "name": "chat m",
        "startTimeUnixNano": str(start + number),
        "endTimeUnixNano": str(start + number + 1),
        "attributes": [{"key": key, "value": {"stringValue": value}} for key, value in attributes.items()],
    }


def spans(scale: int) -> None:
    count, start = 100_000 * scale, time.time_ns()
    with open("spans.jsonl", "w") as file:
        for first in range(0, count, 500):
            batch = [span(number, start) for number in range(first, first + 500)]
            print(json.dumps({"resourceSpans": [{"scopeSpans": [{"spans": batch}]}]}), file=file)

    def record() -> None:
        shutil.rmtree("ledger/records", ignore_errors=True)
        althing("record prediction spans.jsonl")

    query = "CREATE TABLE spans AS SELECT * FROM read_json('spans.jsonl')"
    compare(f"importing {count} OTLP spans", record, "DuckDB reading them", lambda: duckdb.connect().execute(query))


def mcp(scale: int) -> None:
    rows = [{"amount": 19.99, "note": f"Refund of order {number:08}"} for number in range(18_000 * scale)]
    params = {"name": "pay", "arguments": {"rows": rows}}
    request = {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": params}
    line = json.dumps(request).encode() + b"\n"
    althing("propose authorize-agent payer --scope max_amount=100 --title Payer --approve")
    with daemon("mcp", "payer", "--", sys.executable, "-c", MCP_SERVER) as guard:

        def call() -> None:
            guard.stdin.write(line)
            guard.stdin.flush()
            if (reply := json.loads(guard.stdout.readline())).get("result") != {"content": []}:
                raise RuntimeError(reply)

        name = f"`althing mcp` with {len(line) / 10**6:.0f} MB of rows under a limit"
        compare(name, call, "parsing and hashing in Python", lambda: (json.loads(line), hashlib.sha256(line).digest()))


def main() -> None:
    parts = {part.__name__: part for part in (arrays, calls, files, records, spans, mcp)}
    for scale in map(int, os.environ.get("SCALES", "1,10").split(",")):
        for name in sys.argv[2:] or parts:
            # On a file system in memory, syncs would cost nothing.
            with tempfile.TemporaryDirectory(dir=os.path.dirname(PROGRAM)) as directory:
                os.chdir(directory)
                for place in "ledger", "keys", "state":
                    os.environ[f"ALTHING_{place.upper()}"] = f"{directory}/{place}"
                althing("key new clinic")
                althing("init --name Clinic --founder clinic")
                althing("propose authorize-model m --title Model --approve")
                time.sleep(1)  # A row's time is rounded down, and must not precede the grant.
                parts[name](scale)


main()
