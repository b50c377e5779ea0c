"""Records that wait on disk until the server takes them.

Each is a file of its own, so that processes can share the directory and none is ever half-written:

    STATE/spool/SERVER/waiting   in the order of their names, which begin with the time
    STATE/spool/SERVER/leases    likewise, the ends of leases
    STATE/spool/SERVER/refused   what the server will never take as it is

A waiting file that is locked is a `Reservation`, and is not delivered.
"""

import errno
import fcntl
import logging
import math
import os
import time
import weakref
from contextlib import ExitStack, suppress
from hashlib import sha256
from pathlib import Path
from typing import TextIO
from uuid import uuid4

from ._file_locks import lock_file
from ._interruptions import ignoring
from ._server import LEASES, Unreachable, ask, ledger_state, state_directory
from ._worker import CLOSE_TIMEOUT, wait_for_jobs

log = logging.getLogger("althing_ledger")

QUEUES = ("waiting", "leases")

MAX_RESERVE = 16 << 20
"""Records of calls leave this many bytes free, or a twentieth of a smaller disk, as they do at the server."""


class Refused(Exception):
    """The server's no to a record, which will never be taken as it is."""


class Reservation:
    """A record that is delivered only if this process ends before it has sent a better one."""

    def __init__(self, target: str, line: str, queue: str = "waiting", spool: Path | None = None) -> None:
        self._path = _new_path(queue, spool)
        self._is_cancelled = False
        # Not synced: it has to outlast only the process, and is written on an event loop.
        self._file = _write(self._path, target, line, is_synced=False)
        _reservations.add(self)

    def replace(self, target: str, line: str) -> None:
        """Changes the record in one step, so that a kill leaves either the old one or the new one."""
        previous = self._file
        self._file = _write(self._path, target, line, is_synced=False)
        previous.close()
        if self._is_cancelled:  # by another thread meanwhile
            self.cancel()

    def cancel(self) -> None:
        self._is_cancelled = True
        self._path.unlink(missing_ok=True)
        self._file.close()

    def confirm(self) -> None:
        """Lets the record be delivered, although this process goes on."""
        self._file.close()


_reservations: weakref.WeakSet[Reservation] = weakref.WeakSet()


def _close_inherited() -> None:
    """A child that outlives its killed parent must not keep the parent's records locked. The parent's locks stay."""
    for reservation in list(_reservations):
        reservation.confirm()


os.register_at_fork(after_in_child=_close_inherited)


def send(target: str, line: str) -> str | None:
    """Records a line of a log durably, and returns the record's hash if it is new."""
    answer = ask("POST", target, line)
    if "recorded" not in answer and target != LEASES:
        raise Refused(answer.get("detail"))
    if target.startswith("/v1/records/follow-up"):
        for warning in answer.get("warnings") or ():
            log.warning("A follow-up was recorded with a warning: %s", warning.get("message"))
    return answer.get("last_hash")


def deliver() -> int:
    """Sends the records that wait on disk, and returns how many still do.

    Raises PermissionError if they are another user's.
    """
    wait_for_jobs(CLOSE_TIMEOUT)
    try:
        for queue in QUEUES:
            _deliver(queue, turn_timeout=math.inf, deadline=math.inf)
    except Unreachable as problem:
        log.warning("Records remain in the spool: %s", problem)
    return len(_waiting("waiting"))


def deliver_unless_busy(deadline: float = math.inf) -> None:
    """Sends what waits, except from a queue that another thread or process is sending. Raises `Unreachable`."""
    for queue in QUEUES:
        with suppress(BlockingIOError):
            _deliver(queue, turn_timeout=0, deadline=deadline)


def has_files(queue: str) -> bool:
    """A test that is quick enough for every call. It also counts reservations."""
    with ignoring(OSError), os.scandir(_directory(queue)) as files:
        return any(files)
    return False


def has_deliverable(queue: str) -> bool:
    """Whether this user could deliver anything from a queue now. It stops at the first record, however many wait."""
    with ignoring(OSError), os.scandir(_directory(queue)) as files:
        return any(_is_record(file.name) and not _is_reserved(Path(file)) for file in files)
    return False


def has_work() -> bool:
    return any(has_deliverable(queue) for queue in QUEUES)


def spool_directory() -> Path:
    return state_directory("spool")


def set_aside_spool(ledger: Path) -> None:
    """Keeps the records of an earlier ledger at this path from a new one."""
    spool = ledger_state("spool", ledger)
    if any(spool.glob("*/[0-9]*")):
        # A spool that is named by another hash counts as another ledger's.
        aside = spool.rename(spool.with_name(sha256(uuid4().bytes).hexdigest()))
        log.warning("Records for an earlier ledger in %s were never delivered. They are kept in %s.", ledger, aside)


def _directory(name: str) -> Path:
    return spool_directory() / name


def _is_record(name: str) -> bool:
    """A file that is still being written has a name that begins with a dot."""
    return name[0].isdigit()


def _waiting(queue: str) -> list[str]:
    """The names of a queue's records, the oldest first."""
    try:
        return sorted(filter(_is_record, os.listdir(_directory(queue))))
    except (FileNotFoundError, NotADirectoryError):
        return []


def _check_reserve(directory: Path, size: int) -> None:
    disk = os.statvfs(directory)
    if disk.f_blocks == 0:  # Some file systems don't report their size.
        return
    reserve = min(MAX_RESERVE, disk.f_blocks * disk.f_frsize // 20)
    if disk.f_bavail * disk.f_frsize < reserve + size:
        raise OSError(errno.ENOSPC, "the rest of the disk is reserved for stops", str(directory))


def _new_path(queue: str, spool: Path | None) -> Path:
    return (spool or spool_directory()) / queue / f"{time.time_ns()}-{uuid4().hex}"


def _write(path: Path, target: str, line: str, is_synced: bool) -> TextIO:
    """Writes a waiting record, which is not delivered until its file is closed."""
    path.parent.mkdir(0o700, parents=True, exist_ok=True)  # Inputs and persons are in there in clear.
    if target != LEASES:  # A lease is the evidence of a stop.
        _check_reserve(path.parent, len(line))

    draft = path.with_name(f".{uuid4().hex}")
    with ExitStack() as on_failure:
        file = on_failure.enter_context(open(draft, "x"))
        on_failure.callback(draft.unlink, missing_ok=True)  # On a full disk, these would pile up.
        fcntl.flock(file, fcntl.LOCK_EX)
        file.write(f"{target}\n{line}")
        file.flush()
        if is_synced:
            os.fsync(file.fileno())
        os.rename(draft, path)
        on_failure.pop_all()
    return file


def keep(target: str, line: str, queue: str, spool: Path | None = None) -> None:
    """Adds a waiting record, durably. `spool` is that of the current ledger by default."""
    path = _new_path(queue, spool)
    with _write(path, target, line, is_synced=True) as file:
        fcntl.flock(file, fcntl.LOCK_UN)  # A process that was forked meanwhile would hold on to it.
    entries = os.open(path.parent, os.O_RDONLY)
    try:
        os.fsync(entries)
    finally:
        os.close(entries)


def _is_reserved(record: Path) -> bool:
    """Also true of a reservation that was cancelled or replaced after the directory was listed."""
    try:
        with open(record) as file:
            fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
            return not os.path.samestat(os.fstat(file.fileno()), record.stat())
    except (BlockingIOError, FileNotFoundError):
        return True


def _deliver(queue: str, turn_timeout: float, deadline: float) -> None:
    """Lists the queue only once it has the turn, so that a backlog costs the other processes nothing."""
    if not has_files(queue):
        return
    directory = _directory(queue)
    with open(_directory("turn" if queue == "waiting" else f"{queue}-turn"), "w") as lock:
        lock_file(lock, fcntl.LOCK_EX, turn_timeout)
        try:
            for name in _waiting(queue):
                # Another thread may have chosen another ledger, which must not get these records.
                if time.monotonic() >= deadline or directory != _directory(queue):
                    return
                record = directory / name
                if not _is_reserved(record):
                    _deliver_one(record)
        finally:
            fcntl.flock(lock, fcntl.LOCK_UN)  # A process that was forked meanwhile would hold on to it.


def _deliver_one(record: Path) -> None:
    try:
        send(*_read(record))
        record.unlink()
    except Refused as problem:
        refused = _directory("refused")
        refused.mkdir(0o700, exist_ok=True)
        record.rename(refused / record.name)
        log.error("A record was refused, and stays in %s: %s", refused / record.name, problem)


def _read(record: Path) -> tuple[str, str]:
    """A power cut can tear a reservation, which must not hold up the records after it."""
    target, _, line = record.read_text(errors="replace").partition("\n")
    if not line or not (target + line).isascii():
        raise Refused("its file is damaged")
    return target, line
