"""A server on a ledger directory that the package runs itself, shared by all of a user's processes.

Locks in the state directory coordinate them, so a crash leaves nothing stale:

    users    shared by every process that uses the server; it stops when the last one ends
    start    held while one process starts it, or waits for it to stop
    address  locked by the server, and holds its URL
"""

import fcntl
import os
import shutil
import socket
import subprocess
import sys
import sysconfig
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from urllib.parse import urlsplit

from ._anchors import finish_after_server
from ._file_locks import is_locked, lock_file

SHUTDOWN_TIMEOUT = 15.0
"""The most seconds that the last process waits for the server to stop."""

CONNECT_TIMEOUT = 2.0
"""The most seconds spent on finding out whether a server is on this process's network."""

START_TIMEOUT = 120.0
"""The most seconds spent waiting while another thread or process starts or stops the server."""


class NotStarted(Exception):
    """Why the server does not run."""


class PrivateServer:
    """The server for one ledger directory."""

    def __init__(self, ledger: Path, state: str, directory: Path, options: list[str]) -> None:
        self.ledger, self._directory = ledger, directory
        self.state = state  # The server leaves its token there.
        self._options = ["--state", state, *options]
        self._users: list[int] = []  # Several threads may join at once.
        self._reached: str | None = None

    def endpoint(self) -> str:
        """Returns the URL, and starts the server if it does not run."""
        if not self._users:
            self.join()

        deadline = time.monotonic() + CONNECT_TIMEOUT
        while True:
            running = self._running()
            if running is None:
                with self._start_lock():
                    running = self._running() or self._start()
            # The lock shows that a server runs, but not on whose loopback. Another container's would look like an
            # outage that never ends.
            if running == self._reached or _is_listening(running):
                self._reached = running
                return running
            if time.monotonic() >= deadline:
                raise NotStarted(
                    f"its server runs, but {running} can't be reached from here, so it is probably in another "
                    "container. To share a ledger between containers, run `althing serve` and set ALTHING_URL"
                )
            time.sleep(0.1)  # A server that is ending closes its port before it releases the lock.

    def leave(self) -> None:
        """Stops using the server. The last process waits for it, since a container's end would cut its anchor short."""
        if not self._users:
            return
        while self._users:
            os.close(self._users.pop())

        deadline = time.monotonic() + SHUTDOWN_TIMEOUT
        # One process at a time, because a process that tests the lock looks like a user to the others.
        with suppress(OSError, NotStarted), self._start_lock():
            while self._is_stopping() and time.monotonic() < deadline:
                time.sleep(0.01)
            has_other_users = not self._is_stopping() and not self._can_lock_users(fcntl.LOCK_EX)
            if self._reached and not has_other_users:
                finish_after_server(find_program(), self.ledger, self._directory / "log")

    def join(self) -> None:
        """Keeps the server from stopping until this process leaves or ends."""
        self._directory.mkdir(0o700, parents=True, exist_ok=True)
        users = os.open(self._directory / "users", os.O_RDWR | os.O_CREAT, 0o600)
        lock_file(users, fcntl.LOCK_SH)  # Forked workers inherit the lock.
        self._users.append(users)

    @contextmanager
    def _start_lock(self) -> Iterator[None]:
        with open(self._directory / "start", "w") as lock:
            try:
                lock_file(lock, fcntl.LOCK_EX, START_TIMEOUT)
            except BlockingIOError:
                raise NotStarted("its server is still starting or stopping") from None
            try:
                yield
            finally:
                fcntl.flock(lock, fcntl.LOCK_UN)  # A process that was forked meanwhile would hold on to it.

    def _is_stopping(self) -> bool:
        if self._can_lock_users(fcntl.LOCK_EX):  # Nobody uses the server, but its keeper may not have noticed yet.
            return self._running() is not None
        return not self._can_lock_users(fcntl.LOCK_SH)  # Only the keeper locks it exclusively, until it ends.

    def _can_lock_users(self, mode: int) -> bool:
        with open(self._directory / "users") as users:
            try:
                fcntl.flock(users, mode | fcntl.LOCK_NB)
            except BlockingIOError:
                return False
            fcntl.flock(users, fcntl.LOCK_UN)
            return True

    def _running(self) -> str | None:
        with open(os.open(self._directory / "address", os.O_RDONLY | os.O_CREAT, 0o600)) as address:
            line = address.read() if is_locked(address) else ""
        return line.strip() if line.endswith("\n") else None

    def _start(self) -> str:
        keeper = Path(__file__).with_name("_keeper.py")
        command = [sys.executable, "-I", str(keeper), find_program(), str(self.ledger), str(self._directory)]
        command += self._options
        # In its own session, Ctrl-C for one worker does not stop the server of the others.
        started = subprocess.run(
            command,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            start_new_session=True,
        )
        if running := self._running():
            return running
        raise NotStarted(started.stdout.strip())


def _is_listening(url: str) -> bool:
    address = urlsplit(url)
    with socket.socket() as probe:
        probe.settimeout(CONNECT_TIMEOUT)
        return probe.connect_ex((address.hostname, address.port)) == 0


def find_program() -> str:
    """Finds the `althing` that was installed with this package, even if its environment is not activated."""
    schemes = (sysconfig.get_default_scheme(), sysconfig.get_preferred_scheme("user"))
    places = [sysconfig.get_path("scripts", scheme) for scheme in schemes] + os.get_exec_path()
    if program := shutil.which("althing", path=os.pathsep.join(places)):
        return program
    raise NotStarted("the althing command was not found; install this package with pip, or put the command on the PATH")
