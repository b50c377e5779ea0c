"""Shortcuts to the JSON of arrays and frames, for which visiting each number in Python is slow.

Input hashes depend on the text, so each shortcut gives exactly what the general conversion gives. They test for exact
types, because a subclass may convert itself differently.
"""

import json
import sys
from collections.abc import Sequence
from datetime import date, datetime
from itertools import chain
from typing import Any
from uuid import uuid4

PLAIN_TYPES = frozenset({type(None), bool, int, float, str})

MIN_TABLE_SIZE = 4096
"""The number of elements from which a lookup table is quicker than formatting each one."""


def shortcut(value: Any) -> Any:
    """Returns what `dumps` takes for the value, or `None` if the value needs the general conversion."""
    kind = type(value)
    if kind is list or kind is tuple:
        return list(value) if _is_plain(value) else None
    if kind is datetime or kind is date or kind is _loaded("pandas", "Timestamp"):
        return value.isoformat()
    if kind is _loaded("numpy", "ndarray") and value.dtype.kind in "biuf" and value.dtype.char != "g":
        if value.itemsize == 1 and value.size >= MIN_TABLE_SIZE:
            return _NarrowArray(value)
        return value.tolist()
    return None


def dumps(value: Any) -> str:
    """As `json.dumps`, for a value that may contain results of `shortcut`."""
    # The encoder can't insert finished text, so a string that no caller can guess holds each array's place.
    texts = {}

    def hold_place(array: object) -> str:
        if not isinstance(array, _NarrowArray):
            raise TypeError(f"{type(array).__name__} has no JSON form")
        placeholder = uuid4().hex
        texts[placeholder] = array.text
        return placeholder

    written = json.dumps(value, default=hold_place)
    parts = []
    start = 0
    for placeholder, text in texts.items():
        found = written.index(f'"{placeholder}"', start)
        parts += [written[start:found], text]
        start = found + len(placeholder) + 2
    return "".join([*parts, written[start:]])


def _is_plain(items: Sequence[Any]) -> bool:
    """Whether the items are JSON's own scalars, or rows of them."""
    if items and type(items[0]) is list:
        return set(map(type, items)) == {list} and PLAIN_TYPES.issuperset(map(type, chain.from_iterable(items)))
    return PLAIN_TYPES.issuperset(map(type, items))


def _loaded(module: str, name: str) -> Any:
    return getattr(sys.modules.get(module), name, None)


class _NarrowArray:
    """The JSON of an array of 8-bit numbers, such as an image or a mask."""

    def __init__(self, array: Any) -> None:
        self._array = array
        self.text = _write_by_table(array)

    def __repr__(self) -> str:
        """A key of a mapping is written as the text of its converted form, and may contain an array."""
        return repr(self._array.tolist())


def _write_by_table(array: Any) -> str:
    """Lays out the text with a fixed width for each number, padded with zero bytes, and then removes the padding."""
    numpy = sys.modules["numpy"]
    every_value = numpy.arange(256, dtype="uint8").view(array.dtype)
    table = numpy.array(json.dumps(every_value.tolist())[1:-1].encode().split(b", "))

    # Each element is followed by a separator, which closes and reopens one list for each axis that ends there.
    depth: int = array.ndim
    separators = numpy.full(array.shape, b", ", dtype=f"S{2 * depth}")
    for ended in range(1, depth):
        ends = (..., *[-1] * ended)
        separators[ends] = b"]" * ended + b", " + b"[" * ended
    separators[(-1,) * depth] = b"]" * depth

    cells = numpy.empty(array.shape, dtype=[("number", table.dtype), ("separator", separators.dtype)])
    cells["number"] = table.take(array.view("uint8"))
    cells["separator"] = separators
    text: bytes = cells.tobytes().translate(None, b"\0")
    return "[" * depth + text.decode()
