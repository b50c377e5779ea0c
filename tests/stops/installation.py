"""One machine of a running seed: its directories, its environment and its processes."""

import json
import os
import shutil
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import processes
from clock import Clock
from history import Command, History
from layout import Machine
from oracle import HANG
from processes import SetupError
from stall import Stall
from terminal import Terminal
from volume import Volume


@dataclass(frozen=True)
class Programs:
    """What is under test."""

    althing: Path
    """The program, with `althing-cluster` beside it."""
    embedded_node: Path
    """The example of that name in `crates/cli`."""
    python_package: Path
    """The directory that contains `althing_ledger`."""


@dataclass(frozen=True)
class Result:
    code: int | None
    json: dict[str, Any]
    """Empty unless the command printed one object."""
    stderr: str
    stdout: str


def parse(text: str | bytes) -> dict[str, Any]:
    try:
        value = json.loads(text)
    except ValueError:
        return {}
    return value if isinstance(value, dict) else {}


class Installation:
    def __init__(self, machine: Machine, directory: Path, logs: Path, programs: Programs, history: History) -> None:
        self.machine = machine
        self.name = machine.name
        self.directory = directory
        self.ledger = directory / "ledger"
        self.keys = directory / "keys"
        self.althing = str(programs.althing)
        self.embedded_node = str(programs.embedded_node)
        self.clock = Clock(directory / "clock")
        self.volume = Volume(directory)
        self.stall: Stall | None = None
        self._logs = logs
        self._history = history
        self._started: list[subprocess.Popen[bytes]] = []
        self._starting = threading.Lock()

        # Nothing is inherited, so that no setting of the caller's can point a program at another server.
        self.environment = {
            "PATH": f"{programs.althing.parent}:{os.defpath}",
            "HOME": str(directory),
            "PYTHONPATH": str(programs.python_package),
            "PYTHONDONTWRITEBYTECODE": "1",
            "ALTHING_LEDGER": str(self.ledger),
            "ALTHING_KEYS": str(self.keys),
            "ALTHING_STATE": str(directory / "state"),
        }
        for folder in (directory, self.keys, self.keys / "machines"):
            folder.mkdir(mode=0o700)

    def log(self, name: str) -> Path:
        return self._logs / f"{self.name}.{name}.log"

    @contextmanager
    def clock_off_by(self, offset: int) -> Iterator[None]:
        """Gives the commands in the block a wrong clock. Any change to the environment ends with the block."""
        usual = self.environment
        self.environment = usual | (self.clock.install() | {"FAKETIME": f"{offset:+}"} if offset else {})
        try:
            yield
        finally:
            self.environment = usual

    def _spawn(self, command: list[str], changes: dict[str, str | None], **streams: Any) -> subprocess.Popen[bytes]:
        environment = {name: value for name, value in {**self.environment, **changes}.items() if value is not None}

        def spawn() -> subprocess.Popen[bytes]:
            return subprocess.Popen(command, env=environment, cwd=self.directory, start_new_session=True, **streams)

        # A proxy may ask whose process this is as soon as it runs.
        with self._starting:
            process = self.stall.starter.submit(spawn).result() if self.stall else spawn()
            self._started.append(process)
        return process

    def start(
        self, name: str, command: list[str], changes: dict[str, str | None] | None = None, is_piped: bool = False
    ) -> subprocess.Popen[bytes]:
        """Starts a lasting process. `changes` sets variables, or removes them with `None`."""
        with self.log(name).open("ab") as log:
            if is_piped:
                return self._spawn(command, changes or {}, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log)
            return self._spawn(command, changes or {}, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def run(self, *words: str, changes: dict[str, str | None] | None = None, is_json: bool = True) -> Result:
        began = time.monotonic()
        command = [self.althing, "--no-input", *["--json"] * is_json, *words]
        pipe = subprocess.PIPE
        process = self._spawn(command, changes or {}, stdin=subprocess.DEVNULL, stdout=pipe, stderr=pipe)
        try:
            stdout, stderr = process.communicate(timeout=HANG)
            code = process.returncode
        except subprocess.TimeoutExpired:
            processes.kill(processes.family(process.pid))
            stdout, stderr = process.communicate()
            code = None

        self._history.append(Command(began, time.monotonic(), self.name, " ".join(words), code))
        with self.log("commands").open("ab") as log:
            shown = b"" if words[0] == "token" else stdout
            log.write(f"$ althing {' '.join(words)}  # exit {code}\n".encode() + stderr + shown)
        return Result(code, parse(stdout), stderr.decode(errors="replace"), stdout.decode(errors="replace"))

    def type(self, *words: str, before_signing: Callable[[], None] | None = None) -> Terminal:
        def start(device: int) -> subprocess.Popen[bytes]:
            return self._spawn([self.althing, *words], {"NO_COLOR": "1"}, stdin=device, stdout=device, stderr=device)

        return Terminal(start, self.log("terminal"), before_signing)

    def must(self, *words: str) -> dict[str, Any]:
        return self._succeed(*words).json

    def text(self, *words: str) -> str:
        """Like `must`, for a command that prints something other than one object."""
        return self._succeed(*words).stdout

    def _succeed(self, *words: str) -> Result:
        result = self.run(*words)
        if result.code != 0:
            problem = result.json.get("error") or result.stderr
            raise SetupError(f"`althing {' '.join(words)}` on {self.name} exited with {result.code}: {problem}")
        return result

    def pids(self) -> list[int]:
        with self._starting:
            running = [process for process in self._started if process.poll() is None]
        return [pid for process in running for pid in processes.family(process.pid)]

    def clean_up(self) -> None:
        """Removes what the ended processes have left outside the machine's directory."""
        self.clock.clean_up(process.pid for process in self._started if not processes.is_alive(process.pid))
        self.volume.clean_up()

    def copy_key(self, source: Path, name: str, can_vote: bool) -> None:
        """Copies a machine key from another key directory, and the voting key too if this machine votes."""
        for folder in ["machines", "."] if can_vote else ["machines"]:
            for file in (source / folder).glob(f"{name}.*"):
                shutil.copy(file, self.keys / folder)
