"""Connections that are kept for the next request.

A TLS handshake costs more than the rest of a call, and each closed connection blocks a local port for a minute.
"""

import atexit
import os
import time
from contextlib import suppress
from http.client import HTTPConnection

from ._per_process import PerProcess

MAX_IDLE_SECONDS = 10
"""Less than the 15 seconds after which the server closes an idle connection by default."""

MAX_CONNECTIONS = 32

# `append` and `pop` are atomic, so this needs no lock.
_idle: PerProcess[list[tuple[object, float, HTTPConnection]]] = PerProcess(list)


def take(destination: object) -> HTTPConnection | None:
    with suppress(IndexError):
        while True:
            kept_for, since, connection = _idle.get().pop()
            if kept_for == destination and time.monotonic() - since < MAX_IDLE_SECONDS:
                return connection
            connection.close()
    return None


def keep(destination: object, connection: HTTPConnection) -> None:
    idle = _idle.get()
    if connection.sock and len(idle) < MAX_CONNECTIONS:
        idle.append((destination, time.monotonic(), connection))
    else:
        connection.close()


def close_all() -> None:
    for idle in _idle.all():
        with suppress(IndexError):
            while True:
                _, _, connection = idle.pop()
                connection.close()


atexit.register(close_all)
os.register_at_fork(after_in_child=close_all)  # This sends nothing, so the parent's connections stay usable.
