"""Freshness limits, which say for how long a yes may be relied on: the grant's, and the operator's."""

import math
import os
import re
import time
from collections.abc import Mapping
from typing import Any

from ._server import Rejected, address
from ._spool import log

# The units of the `althing` command, which also takes numbers in words and several units at once.
_UNITS = {"second": 1, "minute": 60, "hour": 3_600, "day": 86_400, "week": 604_800}
_UNITS |= {"month": 30 * _UNITS["day"], "year": 365 * _UNITS["day"]}
_ABBREVIATIONS = {"s": "second", "m": "minute", "min": "minute", "h": "hour", "d": "day", "w": "week", "y": "year"}

# On Linux, the monotonic clock stands still while the machine sleeps.
_CLOCK: int = getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC)

_cut_off: set[str] = set()
"""The servers whose last answer had a warning."""


def now() -> float:
    return time.clock_gettime(_CLOCK)


def max_staleness() -> int | None:
    """The operator's limit in seconds."""
    text = os.environ.get("ALTHING_MAX_STALENESS", "").strip()
    if not text:
        return None
    # A capital M means months in some tools and minutes in others.
    if (found := re.fullmatch(r"([0-9]{1,12})\s*([A-Za-z]+)", text)) and found[2] != "M":
        unit = found[2].lower()
        if seconds := _UNITS.get(_ABBREVIATIONS.get(unit) or unit.removesuffix("s")):
            return int(found[1]) * seconds
    raise Rejected(f"ALTHING_MAX_STALENESS: expected a duration such as 90s, 10m or 4h, found {text!r}")


def require_fresh(answer: Mapping[str, Any]) -> None:
    """Raises `Rejected` if a yes is too stale for the operator. The server has applied the grant's limit itself."""
    limit, staleness = max_staleness(), answer.get("staleness_seconds")
    # The age is rounded down, so an equal one is past the limit.
    if limit is not None and staleness is not None and staleness >= limit and not answer.get("override_until"):
        raise Rejected(
            f"ALTHING_MAX_STALENESS requires a ledger at most {limit} seconds old, "
            f"and the one at {address()} was last confirmed {staleness} seconds ago"
        )


def fresh_until(yes: Mapping[str, Any], asked_at: float) -> float:
    """When a yes passes the grant's limit or the operator's, unless the server gives another."""
    limits: list[float] = [limit for limit in (yes.get("fresh_within"), max_staleness()) if limit is not None]
    confirmed_at: float = asked_at - yes.get("staleness_seconds", 0)
    return confirmed_at + min(limits, default=math.inf)


def pass_on_warning(answer: Mapping[str, Any]) -> None:
    """Logs that the server may be missing a stop, once each time that this begins."""
    server = address()
    if not answer.get("warning"):
        _cut_off.discard(server)
    elif server not in _cut_off:
        _cut_off.add(server)
        log.warning("A stop may not reach this process. %s says: %s", server, answer["warning"])
