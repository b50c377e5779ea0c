"""Connecting to the server by its name.

While one of several name servers is silent, each lookup takes five seconds, and every new connection makes one. So the
last good addresses stand in for a slow or failed lookup, which goes on in the background. TLS still verifies the
server.
"""

import ipaddress
import socket
import sys
import threading
import time
from collections.abc import Sequence
from contextlib import ExitStack
from typing import Any

from ._interruptions import ignoring, reraise_if_callers, socket_timeout

SLOW = 0.15
"""The age, in seconds, at which a lookup is no longer waited for if there are addresses from an earlier one."""

Name = tuple[str, int]
Addresses = Sequence[tuple[socket.AddressFamily, socket.SocketKind, int, str, Any]]

# These need no lock, which a fork could leave taken. A race only causes a second lookup.
_last_good: dict[Name, Addresses] = {}
_lookups: dict[Name, tuple[threading.Thread, float]] = {}


def connect(name: Name, timeout: float, source: None = None) -> socket.socket:
    """As `socket.create_connection`, but with the last good addresses, and the caller's own exceptions pass through."""
    failure = OSError(f"{name[0]} has no address")
    for family, kind, protocol, _, address in _addresses(name):
        try:
            with ExitStack() as on_failure, socket_timeout(timeout):
                connection = on_failure.enter_context(socket.socket(family, kind, protocol))
                connection.settimeout(timeout)
                connection.connect(address)
                on_failure.pop_all()
                return connection
        except OSError as error:
            reraise_if_callers(error)
            failure = error
    raise failure


def _is_literal(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return True


def _addresses(name: Name) -> Addresses:
    if _is_literal(name[0]):
        return socket.getaddrinfo(*name, type=socket.SOCK_STREAM)
    # While the interpreter exits, starting a thread fails, or before Python 3.12 never returns.
    if name in _last_good and not sys.is_finalizing():
        with ignoring(RuntimeError):
            thread, started = _running_lookup(name)
            thread.join(max(0, started + SLOW - time.monotonic()))
    return _last_good.get(name) or _look_up(name)


def _running_lookup(name: Name) -> tuple[threading.Thread, float]:
    lookup = _lookups.get(name)
    if lookup is None or not lookup[0].is_alive():
        thread = threading.Thread(target=_refresh, args=(name,), name="althing-lookup", daemon=True)
        thread.start()
        lookup = _lookups[name] = thread, time.monotonic()
    return lookup


def _refresh(name: Name) -> None:
    try:
        _look_up(name)
    except OSError as error:
        # The name was deleted, and its address may be given to another service.
        if error.errno == socket.EAI_NONAME:
            _last_good.pop(name, None)


def _look_up(name: Name) -> Addresses:
    addresses = _last_good[name] = socket.getaddrinfo(*name, type=socket.SOCK_STREAM)
    return addresses
