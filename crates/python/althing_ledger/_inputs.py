"""The JSON of a call's arguments, whose hash is recorded, and whether that JSON covers their content.

An unknown object still contributes its `repr`, and the record is marked. Leaving the hash out would lose the other
arguments, and would change the hashes of classes whose `repr` does show everything.
"""

import json
import sys
import time
from collections import deque
from collections.abc import AsyncIterator, Callable, Iterator, Mapping
from enum import Enum
from numbers import Number
from types import SimpleNamespace
from typing import Any
from uuid import UUID

from ._content import describe_content, is_instance
from ._fast_json import PLAIN_TYPES, dumps, shortcut
from ._values import convert_with, described
from ._warnings import warn_once

COMPLETE_REPRS = (
    "builtins.complex",
    "builtins.range",
    "builtins.type",
    "datetime.date",
    "datetime.time",
    "datetime.timedelta",
    "datetime.timezone",
    "decimal.Decimal",
    "fractions.Fraction",
    "ipaddress.IPv4Address",
    "ipaddress.IPv4Network",
    "ipaddress.IPv6Address",
    "ipaddress.IPv6Network",
    "numpy.dtype",
    "numpy.number",
    "pandas.Interval",
    "pandas.Period",
    "pandas._libs.missing.NAType",
    "pathlib.PurePath",
    "types.EllipsisType",
    "uuid.UUID",
    "zoneinfo.ZoneInfo",
)
"""Classes whose `repr` identifies a value."""


class Partial(dict[str, Any]):
    """A description that leaves out some of a value's content."""


class Input:
    """A snapshot of a call's arguments. Taking it never raises."""

    def __init__(self, subject: str, arguments: Any, input_as: Callable[[Any], object] | None = None) -> None:
        self._subject = subject
        self.is_complete = True
        started = time.thread_time()

        if input_as:
            arguments = {name: self._apply(input_as, value) for name, value in arguments.items()}
        try:
            self.json = dumps(self._convert(arguments))
        except Exception as error:  # Foreign conversions may raise anything, and a circular list never ends.
            self._note_gap(f"arguments whose conversion raised {type(error).__name__}")
            self.json = json.dumps(described(arguments))
        self.seconds = time.thread_time() - started
        """The CPU time that the snapshot took."""

    def _apply(self, input_as: Callable[[Any], object], value: object) -> object:
        try:
            return input_as(value)
        except Exception as error:  # Don't send what `input_as` was meant to leave out.
            self._note_gap(f"an argument for which input_as raised {type(error).__name__}")
            return {"input_as_error": type(error).__name__}

    def _convert(self, value: Any) -> Any:
        # Large arrays consist of these, so they skip the search for other types.
        if value is None or isinstance(value, (str, int, float)):
            return value
        if (converted := shortcut(value)) is not None:
            return converted
        if type(value) in (list, tuple):
            return [item if type(item) in PLAIN_TYPES else self._convert(item) for item in value]
        if isinstance(value, Partial):
            self._note_gap("a value that summarize_array could not summarize")

        try:
            content = describe_content(value)
        except Exception:  # A pipe, a closed file or a damaged image is for the function to deal with.
            return self._as_repr(value)
        if content is not None:
            return content
        if isinstance(value, (Iterator, AsyncIterator)):  # `to_list` would drain a database cursor.
            return self._as_repr(value)

        converted = convert_with(value, self._convert, self._as_repr)
        if isinstance(value, Mapping) and (len(converted) < len(value) or has_repeated_keys(value)):
            self._note_gap("a mapping with repeated keys")
        return converted

    def _as_repr(self, value: Any) -> str:
        if _is_shuffled_set(value) and all(map(has_complete_repr, value)):
            return "{" + ", ".join(sorted(map(repr, value))) + "}"
        if not has_complete_repr(value):
            self._note_gap(f"a value of type {type(value).__module__}.{type(value).__qualname__}")
        return described(value)

    def _note_gap(self, what: str) -> None:
        self.is_complete = False
        warn_once(
            f"The input hash of {self._subject} may not cover the content of {what}, so such records are marked "
            "missing-field. Pass an input_as function that returns the content, for example as bytes or a dict."
        )


def has_repeated_keys(mapping: Any) -> bool:
    """The forms of web frameworks can hold several values for a key, of which `items` shows only one."""
    return hasattr(type(mapping), "getlist") and any(len(mapping.getlist(key)) > 1 for key in mapping)


def has_complete_repr(value: Any) -> bool:
    if value is None or isinstance(value, (str, bytes, int, float)):
        return True
    if isinstance(value, Enum):
        return has_complete_repr(value.value)
    if type(value) in (list, tuple, deque, set, frozenset):
        return not _is_shuffled_set(value) and all(map(has_complete_repr, value))
    if type(value) is dict:
        return all(map(has_complete_repr, value.items()))
    if type(value) is SimpleNamespace:
        return has_complete_repr(vars(value))
    return is_instance(value, *COMPLETE_REPRS)


def _is_shuffled_set(value: Any) -> bool:
    """Python salts the hashes of strings, so each process prints a set of them in a different order."""
    return type(value) in (set, frozenset) and len(value) > 1 and not all(map(_has_fixed_hash, value))


def _has_fixed_hash(value: object) -> bool:
    if isinstance(value, (tuple, frozenset)):
        return all(map(_has_fixed_hash, value))
    if value is None:
        return sys.version_info >= (3, 12)  # Earlier versions hash its address.
    return isinstance(value, (Number, UUID)) or is_instance(value, "datetime.timedelta")
