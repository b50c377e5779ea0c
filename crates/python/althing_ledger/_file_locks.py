"""Waiting for a lock on a file."""

import fcntl
import math
import time
from typing import IO


def lock_file(file: IO[str] | int, mode: int, seconds: float = math.inf) -> None:
    """Raises `BlockingIOError` if the time runs out.

    It polls, because under gevent the holder may be a greenlet of this thread, which can't go on while `flock` blocks.
    """
    deadline = time.monotonic() + seconds
    while True:
        try:
            fcntl.flock(file, mode | fcntl.LOCK_NB)
            return
        except BlockingIOError:
            if time.monotonic() >= deadline:
                raise
        time.sleep(0.01)


def is_locked(file: IO[str] | IO[bytes]) -> bool:
    """Whether a server holds the file's lock."""
    try:
        fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except BlockingIOError:
        return True
    fcntl.flock(file, fcntl.LOCK_UN)  # A process that was forked meanwhile would hold on to it.
    return False
