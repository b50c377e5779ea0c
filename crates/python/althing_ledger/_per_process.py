"""State that a forked child must not share with its parent: threads, locks and connections."""

import os
import socket
import threading
from collections.abc import Callable
from typing import Generic, TypeVar

T = TypeVar("T")


class PerProcess(Generic[T]):
    """A value that each process creates when it first needs it.

    That works where a server forks without running Python's hooks. It also comes after gevent has patched the standard
    library, which gunicorn does only in its workers.
    """

    def __init__(self, create: Callable[[], T]) -> None:
        self._create = create
        self._values: dict[tuple[int, int | None], T] = {}

    def get(self) -> T:
        owner = os.getpid(), _gevent_thread()
        if owner not in self._values:
            self._values.setdefault(owner, self._create())  # Of two threads that get here, the first wins.
        return self._values[owner]

    def all(self) -> list[T]:
        """Includes the values that were inherited through a fork."""
        return list(self._values.values())


def _gevent_thread() -> int | None:
    """gevent's sockets and greenlets work only in the native thread that created them, so each needs its own."""
    if socket.socket.__module__.startswith("gevent"):
        return threading.get_native_id()
    return None
