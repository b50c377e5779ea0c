"""Python's values as JSON, whatever they are."""

import json
import logging
from base64 import b64encode
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import suppress
from dataclasses import fields, is_dataclass
from hashlib import sha256
from typing import Any

from ._fast_json import dumps, shortcut

log = logging.getLogger("althing_ledger")

LONGEST = 500_000
"""The longest value that is sent, in bytes. The server takes 1 MiB for a whole line."""


def members(**values: object) -> str:
    """Writes members of a JSON object. Of a value that is too long to be sent, the hash takes the place."""
    return ", ".join(member(name, to_json(value)) for name, value in values.items())


def as_name(value: Any) -> object:
    """The id of a person or request as people type it, so that they can find and erase its records."""
    if value is None or isinstance(value, (str, int, float, Mapping)):
        return value
    with suppress(Exception):  # Foreign conversions may raise anything.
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
        elif _plain(value) == described(value):
            return None if str(value) == "<NA>" else str(value)
    return value


def member(name: str, text: str) -> str:
    if len(text) > LONGEST:
        return f'"{name}_sha256": "{sha256(text.encode()).hexdigest()}"'
    return f"{json.dumps(name)}: {text}"


def to_json(value: object) -> str:
    """Writes any value, without ever failing."""
    try:
        return dumps(_plain(value))
    except Exception:  # Foreign conversions may raise anything, and a circular list recurses without an end.
        return json.dumps(described(value))


def _plain(value: Any) -> Any:
    """Makes a value of what JSON has. numpy and pandas are known by their methods, so that nobody has to import them."""
    if value is None or isinstance(value, (str, int, float)):
        return value
    if (converted := shortcut(value)) is not None:
        return converted
    return convert_with(value, _plain, described)


def convert_with(value: Any, convert: Callable[[Any], Any], fallback: Callable[[Any], str]) -> Any:
    """Converts the outermost layer of a value. `convert` takes its parts, and `fallback` a value with no JSON form."""
    if isinstance(value, Mapping):
        return {_key(convert(key)): convert(item) for key, item in value.items()}
    if isinstance(value, (list, tuple)):
        return [convert(item) for item in value]
    if isinstance(value, (bytes, bytearray)):
        return b64encode(value).decode()
    if is_dataclass(value) and not isinstance(value, type):
        return {field.name: convert(getattr(value, field.name)) for field in fields(value)}
    if hasattr(type(value), "iloc"):  # of pandas, whose other forms lose rows with the same label
        frame = value.to_frame() if hasattr(value, "to_frame") else value
        return convert(frame.to_dict("split"))
    for conversion in ("isoformat", "model_dump", "to_dicts", "to_list", "tolist"):
        if hasattr(type(value), conversion):
            converted = getattr(value, conversion)()
            return fallback(value) if type(converted) is type(value) else convert(converted)
    return fallback(value)


def _key(key: object) -> Any:
    return key if key is None or isinstance(key, (str, int, float)) else str(key)


def described(value: object) -> str:
    try:
        return repr(value)
    except Exception:
        return f"<{type(value).__name__}>"
