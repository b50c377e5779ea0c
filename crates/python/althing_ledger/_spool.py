"""Records that wait on disk until the server takes them.

Each is a file of its own, so that processes can share the directory and none is ever half-written:

    STATE/spool/SERVER/waiting   in the order of their names, which begin with the time
    STATE/spool/SERVER/leases    likewise, the ends of leases
    STATE/spool/SERVER/refused   what the server will never take as it is

A waiting file that is locked is a `Reservation`, and is not delivered.
"""

import fcntl
import logging
import os
import time
from contextlib import ExitStack, suppress
from pathlib import Path
from threading import Thread
from typing import TextIO
from uuid import uuid4

from ._server import LEASES, Unreachable, ask, state_directory

log = logging.getLogger("althing_ledger")

_swept: set[Path] = set()
"""The queues of leases that this process has looked at since it last added to them."""


class Refused(Exception):
    """The server's no to a record, which will never be taken as it is."""


class Reservation:
    """A record that is delivered only if this process ends before it has sent a better one."""

    def __init__(self, target: str, line: str, queue: str = "waiting") -> None:
        # Not synced: it has to outlast only the process, and is written on an event loop.
        self._file, self._path = _write(target, line, queue, is_synced=False)

    def cancel(self) -> None:
        with self._file:
            self._path.unlink(missing_ok=True)


def send(target: str, line: str) -> str | None:
    """Records a line of a log durably, and returns the record's hash unless the server is too old to tell."""
    answer = ask("POST", target, line)
    if "recorded" not in answer and target != LEASES:
        raise Refused(answer.get("detail"))
    if target.startswith("/v1/records/follow-up"):
        for warning in answer.get("warnings") or ():
            log.warning("A follow-up was recorded with a warning: %s", warning.get("message"))
    return answer.get("last_hash")


def send_or_keep(target: str, line: str, problem: Exception | None = None, queue: str = "waiting") -> str | None:
    """As `send`, but keeps the line on disk if that fails: at once, if the server is known to have a problem."""
    if problem is None:
        try:
            record_hash = send(target, line)
            deliver_meanwhile()
            return record_hash
        except (Unreachable, Refused) as error:
            problem = error
    _keep(target, line, queue)
    _swept.clear()
    log.warning("A record was spooled to disk: %s", problem)
    return None


def deliver() -> int:
    """Sends the records that wait on disk, and returns how many still do.

    Raises PermissionError if they are another user's.
    """
    with suppress(FileNotFoundError, NotADirectoryError):
        os.listdir(_directory("waiting"))  # A search would take an unreadable directory for an empty one.
    for queue in ("waiting", "leases"):
        if _waiting(queue):
            _deliver(fcntl.LOCK_EX, queue)
    return len(_waiting("waiting"))


def deliver_leases_once() -> None:
    """Sends the ends of leases that an outage or a dead process has left."""
    with suppress(RuntimeError):
        if (directory := _directory("leases")) not in _swept:
            _swept.add(directory)
            deliver_meanwhile("leases")


def deliver_meanwhile(queue: str = "waiting") -> None:
    """Sends what waits on a thread of its own, unless somebody does already."""
    with suppress(OSError, RuntimeError), os.scandir(_directory(queue)) as waiting:
        if any(waiting):
            Thread(target=_deliver, args=(fcntl.LOCK_EX | fcntl.LOCK_NB, queue), daemon=True).start()


def _directory(name: str) -> Path:
    return state_directory("spool") / name


def _waiting(queue: str) -> list[Path]:
    return sorted(_directory(queue).glob("[0-9]*"))


def _write(target: str, line: str, queue: str, is_synced: bool) -> tuple[TextIO, Path]:
    """Adds a waiting record, which is not delivered until its file is closed."""
    directory = _directory(queue)
    directory.mkdir(0o700, parents=True, exist_ok=True)  # Inputs and persons are in there in clear.
    name = f"{time.time_ns()}-{uuid4().hex}"
    with ExitStack() as on_failure:
        file = on_failure.enter_context(open(directory / f".{name}", "x"))
        fcntl.flock(file, fcntl.LOCK_EX)
        file.write(f"{target}\n{line}")
        file.flush()
        if is_synced:
            os.fsync(file.fileno())
        os.rename(directory / f".{name}", directory / name)
        on_failure.pop_all()
    return file, directory / name


def _keep(target: str, line: str, queue: str) -> None:
    file, path = _write(target, line, queue, is_synced=True)
    with file:
        fcntl.flock(file, fcntl.LOCK_UN)  # A process that was forked meanwhile would hold on to it.
    entries = os.open(path.parent, os.O_RDONLY)
    os.fsync(entries)
    os.close(entries)


def _is_reserved(record: Path) -> bool:
    """Also true of a reservation that was cancelled after the directory was listed."""
    try:
        with open(record) as file:
            fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
            return not record.exists()
    except (BlockingIOError, FileNotFoundError):
        return True


def _deliver(turn: int, queue: str) -> None:
    with open(_directory("turn" if queue == "waiting" else f"{queue}-turn"), "w") as lock, suppress(BlockingIOError):
        fcntl.flock(lock, turn)
        try:
            for record in _waiting(queue):
                if not _is_reserved(record):
                    _deliver_one(record)
        except Unreachable as problem:
            log.warning("Records remain in the spool: %s", problem)
        finally:
            fcntl.flock(lock, fcntl.LOCK_UN)  # A process that was forked meanwhile would hold on to it.


def _deliver_one(record: Path) -> None:
    try:
        send(*record.read_text().split("\n", 1))
        record.unlink()
    except Refused as problem:
        refused = _directory("refused")
        refused.mkdir(0o700, exist_ok=True)
        record.rename(refused / record.name)
        log.error("The server refused a record, which stays in %s: %s", refused / record.name, problem)
