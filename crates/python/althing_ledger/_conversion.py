"""Converts arguments and results to JSON, and notes what that leaves out.

Input hashes are taken over this JSON, so the form of a value must never change.
"""

import json
import re
import sys
from base64 import b64encode
from collections import deque
from collections.abc import AsyncIterator, Callable, Iterator, Mapping
from dataclasses import fields, is_dataclass
from enum import Enum
from numbers import Number
from types import SimpleNamespace
from typing import Any
from uuid import UUID

from ._content import describe_content, is_instance
from ._fast_json import PLAIN_TYPES, dumps, shortcut
from ._interruptions import ignoring, reraise_if_callers
from ._large import is_large

ADDRESS = re.compile(r" 0x[0-9a-fA-F]{6,}>")
"""The end of a default `repr`, and of those that imitate it."""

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


class Converter:
    def __init__(self, replace_large: Callable[[Any], object] | None = None) -> None:
        """Without `replace_large`, a large array or frame is written out like any other."""
        self._replace_large = replace_large
        self.has_replaced = False
        self.gaps: set[str] = set()
        """The values whose content the JSON may not cover."""
        self.opaque_types: set[str] = set()
        """The types that have left a memory address in place of their content."""

    def to_json(self, value: object) -> str:
        """Writes any value. Only the caller's own exceptions pass through."""
        try:
            return dumps(self.convert(value))
        except Exception as error:  # Foreign conversions may raise anything, and a circular list never ends.
            reraise_if_callers(error)
            self.gaps.add(f"arguments whose conversion raised {type(error).__name__}")
            return json.dumps(self._incomplete_repr(value))

    def convert(self, value: Any) -> Any:
        # Large arrays consist of these, so they skip the search for other types.
        if value is None or isinstance(value, (str, int, float)):
            return value
        if self._replace_large and is_large(value):
            self.has_replaced = True
            return self.convert(self._replace_large(value))
        if (converted := shortcut(value)) is not None:
            return converted
        if type(value) in (list, tuple):
            return [item if type(item) in PLAIN_TYPES else self.convert(item) for item in value]
        if isinstance(value, Partial):
            self.gaps.add("a value that summarize_array could not summarize")

        try:
            content = describe_content(value)
        except Exception as error:  # A pipe, a closed file or a damaged image is for the function to deal with.
            reraise_if_callers(error)
            return self._as_repr(value)
        if content is not None:
            return content
        if isinstance(value, (Iterator, AsyncIterator)):  # `to_list` would drain a database cursor.
            return self._as_repr(value)

        converted = self._from_parts(value)
        if isinstance(value, Mapping) and (len(converted) < len(value) or has_repeated_keys(value)):
            self.gaps.add("a mapping with repeated keys")
        return converted

    def _from_parts(self, value: Any) -> Any:
        """numpy and pandas are known by their methods, so that nobody has to import them."""
        if isinstance(value, Mapping):
            return {_key(self.convert(key)): self.convert(item) for key, item in value.items()}
        if isinstance(value, (list, tuple)):
            return [self.convert(item) for item in value]
        if isinstance(value, (bytes, bytearray)):
            return b64encode(value).decode()
        if is_dataclass(value) and not isinstance(value, type):
            return {field.name: self.convert(getattr(value, field.name)) for field in fields(value)}
        if hasattr(type(value), "iloc"):  # of pandas, whose other forms lose rows with the same label
            frame = value.to_frame() if hasattr(value, "to_frame") else value
            return self.convert(frame.to_dict("split"))
        for conversion in ("isoformat", "model_dump", "to_dicts", "to_list", "tolist"):
            if hasattr(type(value), conversion):
                converted = getattr(value, conversion)()
                return self._as_repr(value) if type(converted) is type(value) else self.convert(converted)
        return self._as_repr(value)

    def _as_repr(self, value: Any) -> str:
        if _is_shuffled_set(value) and all(map(has_complete_repr, value)):
            return "{" + ", ".join(sorted(map(repr, value))) + "}"
        if has_complete_repr(value):
            return described(value)
        self.gaps.add(f"a value of type {type_name(value)}")
        return self._incomplete_repr(value)

    def _incomplete_repr(self, value: object) -> str:
        text = described(value)
        if ADDRESS.search(text):
            self.opaque_types.add(type_name(value))
        return text


def _key(key: object) -> Any:
    return key if key is None or isinstance(key, (str, int, float)) else str(key)


def described(value: object) -> str:
    with ignoring(Exception):
        return repr(value)
    return f"<{type(value).__name__}>"


def type_name(value: object) -> str:
    return f"{type(value).__module__}.{type(value).__qualname__}"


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
