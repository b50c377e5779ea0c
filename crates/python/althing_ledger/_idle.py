"""HTTPS connections that are kept for the next request, because a handshake costs more than the rest of a call."""

import atexit
import os
import time
from contextlib import suppress
from http.client import HTTPConnection

MAX_IDLE_SECONDS = 10
"""Less than the 15 seconds after which the server closes an idle connection by default."""

MAX_CONNECTIONS = 8

# `append` and `pop` are atomic, so this needs no lock, which a fork could leave taken.
_idle: list[tuple[object, float, HTTPConnection]] = []


def take(destination: object) -> HTTPConnection | None:
    with suppress(IndexError):
        while True:
            kept_for, since, connection = _idle.pop()
            if kept_for == destination and time.monotonic() - since < MAX_IDLE_SECONDS:
                return connection
            connection.close()
    return None


def keep(destination: object, connection: HTTPConnection) -> None:
    if connection.sock and len(_idle) < MAX_CONNECTIONS:
        _idle.append((destination, time.monotonic(), connection))
    else:
        connection.close()


def close_all() -> None:
    with suppress(IndexError):
        while True:
            _, _, connection = _idle.pop()
            connection.close()


atexit.register(close_all)
os.register_at_fork(after_in_child=close_all)  # This sends nothing, so the parent's connections stay usable.
