"""Python's values as JSON, whatever they are."""

import json
import logging
from collections.abc import Collection, Iterator, Mapping
from hashlib import sha256
from typing import Any

from ._conversion import Converter, described
from ._interruptions import ignoring
from ._large import by_bytes, sample
from ._warnings import warn_once

log = logging.getLogger("althing_ledger")

LONGEST = 500_000
"""The longest value that is sent, in bytes. The server takes 1 MiB for a whole line."""

MARGIN = 1.15
"""The length of a large array's JSON is estimated from a sample, and an output that fits must stay readable."""


def members(**values: object) -> str:
    """Writes members of a JSON object. Of a value that is too long to be sent, the hash takes the place."""
    return ", ".join(member(name, to_json(value)) for name, value in values.items())


def as_name(value: Any) -> object:
    """The id of a person or request as people type it, so that they can find and erase its records."""
    if value is None or isinstance(value, (str, int, float, Mapping)):
        return value
    with ignoring(Exception):  # Foreign conversions may raise anything.
        if isinstance(value, (bytes, bytearray)):
            return value.decode()
        items = value.to_numpy() if hasattr(value, "to_numpy") else value
        items = items.tolist() if hasattr(items, "tolist") else items
        if isinstance(items, Iterator):
            log.warning("A record has an iterator for its person or request, so no name finds or erases it")
        elif isinstance(items, Collection) and not isinstance(items, (str, bytes)):
            if len(items) == 1:
                return as_name(next(iter(items)))
            log.warning("A record has %d values for one person or request, so none finds or erases it", len(items))
        elif items is not value:  # a scalar of numpy
            return as_name(items)
        elif Converter().convert(value) == described(value):
            return None if str(value) == "<NA>" else str(value)
    return value


def member(name: str, text: str) -> str:
    if len(text) > LONGEST:
        return f'"{name}_sha256": "{sha256(text.encode()).hexdigest()}"'
    return f"{json.dumps(name)}: {text}"


def to_json(value: object) -> str:
    """Writes any value. Only the caller's own exceptions pass through."""
    if type(value) is str:  # Most chunks of a stream are.
        return json.dumps(value)

    large: list[object] = []
    converter = Converter(large.append)
    text = converter.to_json(value)
    if large:
        may_fit = len(text) + sum(map(_estimated_length, large)) <= LONGEST * MARGIN
        converter = Converter()
        if not may_fit or len(text := converter.to_json(value)) > LONGEST:
            converter = Converter(by_bytes)
            text = converter.to_json(value)
    for name in sorted(converter.opaque_types):
        warn_once(
            f"A value of type {name} has no JSON form, so its record shows a memory address in place of its content. "
            "Convert it first, for example to bytes or a dict. In `audited`, pass a record_as function that does so."
        )
    return text


def _estimated_length(value: object) -> float:
    with ignoring(Exception):  # Foreign conversions may raise anything. The value is then written out.
        part, factor = sample(value)
        return len(Converter().to_json(part)) * factor
    return 0
