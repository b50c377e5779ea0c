"""What a record says about the start of its call.

A call is dated by the server's yes, and its record repeats that answer. By this process's clock, or judged again later,
a call that was allowed just before a stop would look like a violation.
"""

import itertools
import json
import time
from collections.abc import Iterator, Mapping
from datetime import datetime, timedelta
from functools import lru_cache
from typing import Any, NamedTuple

from ._server import TIME_FORMAT

ANSWER = "althing_answer"
ANSWER_FIELDS = ("as_of_seq", "at", "grant", "overridden")


class Start(NamedTuple):
    fields: str
    """The first fields of the record's JSON object."""
    parameters: str = ""
    """What to append to the query with which the record is posted."""


def unchecked_start() -> Start:
    return Start(f'"timestamp": {time.time()}')


def start_after(yes: Mapping[str, Any]) -> Start:
    try:
        fields: dict[str, object] = {"timestamp": _distinct(yes["at"])}
    except (KeyError, TypeError, ValueError):
        return unchecked_start()

    parameters = ""
    # A server that doesn't know the answer's field has to drop it. One that omits `overridden` would refuse `drop` too.
    if "overridden" in yes:
        fields[ANSWER] = {name: yes.get(name) for name in ANSWER_FIELDS}
        parameters = f"&drop={ANSWER}"
    return Start(json.dumps(fields)[1:-1], parameters)


def _distinct(at: str) -> str:
    """Servers up to 0.1.10 repeat a time while their clock is behind the ledger, and equal calls would count as one."""
    repeats = next(_uses(at))
    if repeats == 0:
        return at
    return (datetime.strptime(at, TIME_FORMAT) + timedelta(microseconds=repeats)).strftime(TIME_FORMAT)


@lru_cache(maxsize=64)
def _uses(at: str) -> Iterator[int]:
    return itertools.count()
