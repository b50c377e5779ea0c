"""Connecting to the server by its name.

While one of several name servers is silent, each lookup takes five seconds, and every model call makes one. So the last
good addresses stand in for a slow or failed lookup, which goes on in the background. TLS still verifies the server.
"""

import ipaddress
import socket
import threading
import time
from collections.abc import Sequence
from contextlib import suppress
from typing import Any

SLOW = 0.15
"""The age, in seconds, at which a lookup is no longer waited for if there are addresses from an earlier one."""

Name = tuple[str, int]
Addresses = Sequence[tuple[socket.AddressFamily, socket.SocketKind, int, str, Any]]

# These need no lock, which a fork could leave taken. A race only causes a second lookup.
_last_good: dict[Name, Addresses] = {}
_lookups: dict[Name, tuple[threading.Thread, float]] = {}


def connect(name: Name, timeout: float, source: None = None) -> socket.socket:
    """As `socket.create_connection`."""
    if _is_literal(name[0]):
        return socket.create_connection(name, timeout, source)

    failure = OSError(f"{name[0]} has no address")
    for family, kind, protocol, _, address in _addresses(name):
        connection = None
        try:
            connection = socket.socket(family, kind, protocol)
            connection.settimeout(timeout)
            connection.connect(address)
            return connection
        except OSError as error:
            failure = error
            if connection:
                connection.close()
    raise failure


def _is_literal(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return True


def _addresses(name: Name) -> Addresses:
    if name in _last_good:
        # No thread can be started while the interpreter exits.
        with suppress(RuntimeError):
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
        # The name was deleted. Its address may be given to another service, which must not get a token over plain HTTP.
        if error.errno == socket.EAI_NONAME:
            _last_good.pop(name, None)


def _look_up(name: Name) -> Addresses:
    addresses = _last_good[name] = socket.getaddrinfo(*name, type=socket.SOCK_STREAM)
    return addresses
