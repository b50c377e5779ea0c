"""The certificate authorities to trust. Parsing the system's costs as much as dozens of calls, so they are cached."""

import os
import ssl
import time
from functools import lru_cache

from ._interruptions import ignoring

RELOAD_SECONDS = 60
"""How long a change can go unnoticed if it shows in no file's metadata that is checked, as inside `SSL_CERT_DIR`."""


def tls_context(ca_file: str | None) -> ssl.SSLContext:
    """Trusts the system's authorities and those in `ca_file`, as they are now."""
    system = ssl.get_default_verify_paths()
    files = tuple(_version(path) for path in (ca_file, system.cafile, system.capath) if path)
    # A forked child needs its own context, because another thread may have held one of OpenSSL's locks.
    return _load(ca_file, (files, os.getpid(), time.monotonic() // RELOAD_SECONDS))


def _version(path: str) -> tuple[int, ...]:
    with ignoring(OSError):  # Loading reports it, if the file is needed.
        status = os.stat(path)
        return status.st_dev, status.st_ino, status.st_size, status.st_ctime_ns
    return ()


@lru_cache(maxsize=1)
def _load(ca_file: str | None, _cache_key: object) -> ssl.SSLContext:
    if not ca_file:
        return ssl._create_default_https_context()  # The default of `http.client`, which a program may replace.
    context = ssl.create_default_context()
    context.load_verify_locations(ca_file)
    return context
