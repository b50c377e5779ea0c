"""The token that `althing serve` leaves for its own Unix user, in `STATE/servers/ADDRESS-PORT.json`."""

import ipaddress
import json
import os
from functools import lru_cache
from io import FileIO
from urllib.parse import SplitResult

from ._file_locks import is_locked
from ._interruptions import ignoring

VERSION = 1


def find(state: str, url: SplitResult) -> tuple[SplitResult, str]:
    """Returns where to send a request for `url`, and the token. That is empty unless this user's server runs there."""
    port = url.port or (80 if url.scheme == "http" else 443)
    for host in _addresses(url.hostname or ""):
        if token := _read(os.path.join(state, "servers", f"{host}-{port}.json")):
            # Another user can listen on the other address of `localhost`. With TLS, the certificate tells them apart.
            if url.scheme == "http":
                url = url._replace(netloc=f"[{host}]:{port}" if host.version == 6 else f"{host}:{port}")
            return url, token
    return url, ""


def is_loopback(host: str) -> bool:
    return any(address.is_loopback for address in _addresses(host))


@lru_cache(maxsize=16)
def _addresses(host: str) -> tuple[ipaddress.IPv4Address | ipaddress.IPv6Address, ...]:
    """The addresses that are known without DNS, which must not decide who gets a token."""
    names = ("127.0.0.1", "::1") if host == "localhost" else (host,)
    with ignoring(ValueError):
        return tuple(map(ipaddress.ip_address, names))
    return ()


def _read(path: str) -> str:
    # The built-in `open` is gone when a call ends while the interpreter exits.
    with ignoring(OSError, ValueError, LookupError, TypeError), FileIO(path) as file:
        # A killed server's file is not locked, and anybody may have taken its port.
        if is_locked(file):
            content = json.loads(file.read(512))
            if content["version"] == VERSION:
                return str(content["token"])
    return ""
