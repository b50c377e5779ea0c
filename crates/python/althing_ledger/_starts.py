"""What a record says about the start of its call.

A call is dated by the server's yes, and its record repeats that answer. By this process's clock, or judged again later,
a call that was allowed just before a stop would look like a violation.
"""

import json
from collections.abc import Mapping
from typing import Any, NamedTuple

ANSWER = "althing_answer"
ANSWER_FIELDS = ("as_of_seq", "at", "grant", "overridden")


class Start(NamedTuple):
    fields: str
    """The first fields of the record's JSON object."""
    parameters: str
    """What to append to the query with which the record is posted."""


def start_after(yes: Mapping[str, Any]) -> Start:
    fields = {"timestamp": yes["at"], ANSWER: {name: yes[name] for name in ANSWER_FIELDS}}
    return Start(json.dumps(fields)[1:-1], f"&drop={ANSWER}")
