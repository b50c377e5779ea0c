"""Runs a given `althing` program in a home directory of its own, optionally with a shifted clock."""

import fcntl
import json
import re
import shlex
import shutil
import subprocess
import sys
import time
from contextlib import contextmanager
from datetime import datetime
from http.client import HTTPConnection
from pathlib import Path

import pytest
import releases
from support.clock import libfaketime
from support.program import ALTHING, Runner
from support.terminal import typed
from support.waiting import TIMEOUT_SECONDS

# Fixtures are written and read at fixed times, so their votes and grants never expire.
WRITTEN = "2025-02-01T01:00:00Z"
RESUMED = "2025-02-01T03:00:00Z"


def clock_at(moment):
    """Returns the environment for processes whose wall clock runs on from `moment`."""
    offset = datetime.fromisoformat(moment).timestamp() - time.time()
    return {
        "LD_PRELOAD": str(libfaketime()),
        "FAKETIME": f"{offset:+.0f}",
        "DONT_FAKE_MONOTONIC": "1",
        "NO_FAKE_STAT": "1",
    }


@contextmanager
def holding(lock: Path, mode: int = fcntl.LOCK_EX):
    """Holds a lock, as if the process that wrote its file were still running."""
    with lock.open() as file:
        fcntl.flock(file, mode)
        yield


def fixtures_named(part: str):
    """Makes a pytest fixture that restores machines by name, for each release that has the directory `part`."""

    @pytest.fixture(params=releases.having(part))
    def restored(request, tmp_path):
        clock = clock_at(RESUMED)
        return lambda name: Machine(ALTHING, releases.restore(request.param, f"{part}/{name}", tmp_path / name), clock)

    return restored


class Machine:
    def __init__(self, program, home, env=None):
        self.program, self.home, self.env = program, home, env or {}
        self.transcript = []
        home.mkdir(exist_ok=True)

    def _environment(self):
        """Made for each command, because scenarios move the clock."""
        return {"HOME": str(self.home), **self.env}

    def _runner(self):
        return Runner(self.program, self._environment(), self.home)

    def attempt(self, line, stdin=""):
        return self._runner().attempt("--json", *shlex.split(line), stdin=stdin)

    def lines(self, line, code=0, stdin=""):
        """Runs a command, checks its exit code and returns the JSON documents that it printed."""
        documents = self._runner().lines(*shlex.split(line), code=code, stdin=stdin)
        self.transcript += [(line, document) for document in documents]
        return documents

    def run(self, line, code=0, stdin=""):
        return next(iter(self.lines(line, code, stdin)), None)

    def port_in(self, file: str) -> int:
        """The port in a file beside the ledger. Addresses are signed, so servers have to listen there again."""
        return int(re.search(r"127\.0\.0\.1:(\d+)", (self.home / "althing-ledger" / file).read_text())[1])

    def python(self, source, script, **env):
        """Runs a script with the Python package of a source tree."""
        env = self._environment() | {"PYTHONPATH": str(source / "crates/python")} | env
        command = [sys.executable, "-Bc", f"import althing_ledger as althing\n{script}"]
        subprocess.run(command, check=True, env=env, cwd=self.home, timeout=TIMEOUT_SECONDS)

    def typed(self, line):
        return typed(self._runner(), *shlex.split(line))

    def background(self, line):
        return self._runner().background("--json", *shlex.split(line), stdout=subprocess.PIPE, text=True)

    @contextmanager
    def serve(self, options="", port=0):
        """Access is open unless the options say otherwise, because most tests send no token."""
        access = "" if "--access" in options else "--access open"
        with self.background(f"serve --listen 127.0.0.1:{port} --log error {access} {options}") as process:
            started = json.loads(process.stdout.readline())
            assert "url" in started, started
            self.transcript.append(("serve", started))
            yield Server(started["url"], self.transcript, process)


def save(saved: Path, **machines: Machine) -> None:
    for name, machine in machines.items():
        shutil.copytree(machine.home, saved / name, ignore=shutil.ignore_patterns("*.sock"))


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
        connection = HTTPConnection(self.url.removeprefix("http://"), timeout=TIMEOUT_SECONDS)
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
