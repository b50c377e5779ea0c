"""Runs a given `althing` program in a home directory of its own, optionally with a shifted clock."""

import json
import os
import random
import re
import shlex
import shutil
import socket
import subprocess
import sys
import time
from contextlib import contextmanager, suppress
from datetime import datetime
from http.client import HTTPConnection
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
RELEASES = ROOT / "tests/golden/releases"
CURRENT = Path(os.environ.get("ALTHING", ROOT / "target/debug/althing")).absolute()
TIMEOUT = 180

# Fixtures are written and read at fixed times, so their votes and grants never expire.
WRITTEN = "2025-02-01T01:00:00Z"
RESUMED = "2025-02-01T03:00:00Z"


def clock_at(moment):
    """Returns the environment for processes whose wall clock runs on from `moment`."""
    # The `faketime` command fails if a killed process with the same id has left its semaphore behind.
    libraries = sorted(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"))
    assert libraries, "libfaketime is not installed"
    offset = datetime.fromisoformat(moment).timestamp() - time.time()
    return {
        "LD_PRELOAD": str(libraries[0]),
        "FAKETIME": f"{offset:+.0f}",
        "DONT_FAKE_MONOTONIC": "1",
        "NO_FAKE_STAT": "1",
    }


def wait_for(condition, what):
    deadline = time.monotonic() + TIMEOUT
    while not (result := condition()):
        assert time.monotonic() < deadline, f"timed out waiting for {what}"
        time.sleep(0.1)
    return result


def free_port():
    """Stays below the ephemeral range, where an outgoing connection could take the port before its server does."""
    while True:
        with suppress(OSError), socket.create_server(("127.0.0.1", random.randrange(12_000, 18_000))) as listener:
            return listener.getsockname()[1]


def restore(fixture, target):
    """Copies a fixture and makes it private again, since git does not store permissions."""
    shutil.copytree(fixture, target)
    for path in [target, *target.rglob("*")]:
        path.chmod(0o700 if path.is_dir() else 0o600)
    return target


def fixtures_named(part: str):
    """Makes a pytest fixture that restores machines by name, for each release that has the directory `part`."""

    @pytest.fixture(params=sorted(path.parent.name for path in RELEASES.glob(f"*/{part}")))
    def restored(request, tmp_path):
        clock, fixtures = clock_at(RESUMED), RELEASES / request.param / part
        return lambda name: Machine(CURRENT, restore(fixtures / name, tmp_path / name), clock)

    return restored


class Machine:
    def __init__(self, program, home, env=None):
        self.program, self.home, self.env = program, home, env or {}
        self.transcript = []
        home.mkdir(exist_ok=True)

    def _options(self, **env):
        return {"cwd": self.home, "env": {"HOME": str(self.home), **self.env, **env}, "text": True}

    def attempt(self, line, stdin=""):
        command = [self.program, "--json", *shlex.split(line)]
        return subprocess.run(command, input=stdin, capture_output=True, timeout=TIMEOUT, **self._options())

    def lines(self, line, code=0, stdin=""):
        """Runs a command, checks its exit code and returns the JSON documents that it printed."""
        result = self.attempt(line, stdin)
        assert result.returncode == code, f"{line}: exit {result.returncode}\n{result.stdout}{result.stderr}"
        try:
            documents = [json.loads(result.stdout)]
        except ValueError:
            documents = [json.loads(text) for text in result.stdout.splitlines()]
        self.transcript += [(line, document) for document in documents]
        return documents

    def run(self, line, code=0, stdin=""):
        return next(iter(self.lines(line, code, stdin)), None)

    def port_in(self, file: str) -> int:
        """The port in a file beside the ledger. Addresses are signed, so servers have to listen there again."""
        return int(re.search(r"127\.0\.0\.1:(\d+)", (self.home / "althing-ledger" / file).read_text())[1])

    def python(self, source, script, **env):
        """Runs a script with the Python package of a source tree."""
        options = self._options(PYTHONPATH=str(source / "crates/python"), **env)
        subprocess.run([sys.executable, "-Bc", f"import althing_ledger as althing\n{script}"], check=True, **options)

    @contextmanager
    def background(self, line):
        command = [self.program, "--json", *shlex.split(line)]
        with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, **self._options()) as process:
            try:
                yield process
            finally:
                process.kill()

    @contextmanager
    def serve(self, options="", port=0):
        with self.background(f"serve --listen 127.0.0.1:{port} --log error {options}") as process:
            started = json.loads(process.stdout.readline())
            assert "url" in started, started
            self.transcript.append(("serve", started))
            yield Server(started["url"], self.transcript, process)


class Server:
    def __init__(self, url, transcript, process=None):
        self.url, self.transcript, self.process = url, transcript, process
        self.token = self.cookie = None

    def is_listening(self, path: str | None = None) -> bool:
        """With a path, the server must also answer that with 200."""
        try:
            return self.attempt(path or "/")[0] == 200 or path is None
        except OSError:
            return False

    def attempt(self, path, body=None, headers=None):
        content = None if body is None else json.dumps(body, separators=(",", ":"))  # Statements must stay canonical.
        return self._request(path, content, {"Content-Type": "application/json", **(headers or {})})

    def _request(self, path, content, headers):
        if self.token:
            headers["Authorization"] = f"Bearer {self.token}"
        if self.cookie:
            headers |= {"Cookie": self.cookie, "Sec-Fetch-Site": "same-origin"}
        connection = HTTPConnection(self.url.removeprefix("http://"), timeout=TIMEOUT)
        connection.request("GET" if content is None else "POST", path, content, headers)
        response = connection.getresponse()
        text = response.read().decode()
        connection.close()
        self.cookie = response.headers.get("Set-Cookie", "").partition(";")[0] or self.cookie
        is_json = response.headers.get_content_type() in ("application/json", "application/problem+json")
        return response.status, json.loads(text) if is_json else text

    def post_form(self, path: str, form: str, status: int = 200):
        found, answer = self._request(path, form, {"Content-Type": "application/x-www-form-urlencoded"})
        assert found == status, f"{path}: {found} {answer}"
        return answer

    def ask(self, path, body=None, status=200):
        found, answer = self.attempt(path, body)
        assert found == status, f"{path}: {found} {answer}"
        self.transcript.append((path, answer))
        return answer
