"""A server on a ledger directory that the package runs itself, shared by all of a user's processes.

Locks in the state directory coordinate them, so a crash leaves nothing stale:

    users    shared by every process that uses the server; it stops when the last one ends
    start    held while one process starts it
    address  locked by the server, and holds its URL and token
"""

import fcntl
import os
import shutil
import subprocess
import sys
import sysconfig
from pathlib import Path


class NotStarted(Exception):
    """Why the server does not run."""


class PrivateServer:
    """The server for one ledger directory."""

    def __init__(self, ledger: Path, directory: Path) -> None:
        self.ledger, self._directory = ledger, directory
        directory.mkdir(0o700, parents=True, exist_ok=True)
        self._users = os.open(directory / "users", os.O_RDWR | os.O_CREAT, 0o600)
        fcntl.flock(self._users, fcntl.LOCK_SH)  # Forked workers inherit the lock.

    def close(self) -> None:
        os.close(self._users)

    def endpoint(self) -> tuple[str, str]:
        """Returns the URL and the token, and starts the server if it does not run."""
        if running := self._running():
            return running
        with open(self._directory / "start", "w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            try:
                return self._running() or self._start()
            finally:
                fcntl.flock(lock, fcntl.LOCK_UN)  # A process that was forked meanwhile would hold on to it.

    def _running(self) -> tuple[str, str] | None:
        with open(os.open(self._directory / "address", os.O_RDONLY | os.O_CREAT, 0o600)) as address:
            try:
                fcntl.flock(address, fcntl.LOCK_SH | fcntl.LOCK_NB)
            except BlockingIOError:
                url, _, token = address.read().partition(" ")
                return (url, token.strip()) if token.endswith("\n") else None
            fcntl.flock(address, fcntl.LOCK_UN)
            return None

    def _start(self) -> tuple[str, str]:
        keeper = Path(__file__).with_name("_keeper.py")
        command = [sys.executable, "-I", str(keeper), _program(), str(self.ledger), str(self._directory)]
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


def _program() -> str:
    """Finds the `althing` that was installed with this package, even if its environment is not activated."""
    schemes = (sysconfig.get_default_scheme(), sysconfig.get_preferred_scheme("user"))
    places = [sysconfig.get_path("scripts", scheme) for scheme in schemes] + os.get_exec_path()
    if program := shutil.which("althing", path=os.pathsep.join(places)):
        return program
    raise NotStarted("the althing command was not found; install this package with pip, or put the command on the PATH")
