"""The environment variables, read as the commands read them."""

import os
from functools import lru_cache

from ._owner import is_loopback

PATHS = ("ALTHING_STATE", "ALTHING_KEYS", "ALTHING_JOURNAL", "ALTHING_CA_FILE")


def path(variable: str) -> str | None:
    """Makes a relative path absolute for good, also for child processes, because the program may change directory."""
    value = os.environ.get(variable)
    if value and not os.path.isabs(value):
        value = os.environ[variable] = os.path.abspath(value)
    return value or None


def pin_paths() -> None:
    for variable in PATHS:
        path(variable)


def state_root() -> str:
    if chosen := path("ALTHING_STATE"):
        return chosen
    base = os.environ.get("XDG_STATE_HOME", "")
    return os.path.join(base if os.path.isabs(base) else os.path.expanduser("~/.local/state"), "althing")


def server_url() -> str:
    """Returns `ALTHING_URL` without any password."""
    return _complete(os.environ.get("ALTHING_URL", ""))


@lru_cache(maxsize=4)
def _complete(typed: str) -> str:
    """Without a scheme, `localhost:8460` means HTTP, and any other host HTTPS."""
    url = typed.strip().rstrip("/") or "http://127.0.0.1:8460"
    if "@" in url:  # A password in a malformed URL can hold any character.
        return f"***@{url.rpartition('@')[2]}"
    if "://" in typed:
        return url
    authority = url.partition("/")[0]
    host = authority[1:].partition("]")[0] if authority.startswith("[") else authority.partition(":")[0]
    return f"http://{url}" if is_loopback(host.lower()) else f"https://{url}"
