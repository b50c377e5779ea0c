"""The values of a call's options."""

import inspect
from collections.abc import Mapping
from functools import partial
from operator import attrgetter, itemgetter, methodcaller
from typing import Any

from ._values import as_name

PERSON_KEYS = ("patient", "patient_id", "user", "user_id")
"""The server takes these for the call's person, unless a grant names them."""


def with_named_persons(context: Mapping[str, object]) -> dict[str, object]:
    """Spells a person as `person=` does, so that an erasure finds them. `None` is nobody."""
    others = {key: value for key, value in context.items() if key not in PERSON_KEYS}
    return others | {key: as_name(context[key]) for key in PERSON_KEYS if context.get(key) is not None}


def resolve_functions(options: Mapping[str, Any], /, *args: object, **kwargs: object) -> dict[str, object]:
    """Replaces each function by its result for these arguments."""
    return {key: value(*args, **kwargs) if _is_function(value) else value for key, value in options.items()}


def _is_function(value: object) -> bool:
    """A class or a model is callable too, but stands for its text. Calling a model would run it before the check."""
    return inspect.isroutine(value) or isinstance(value, (partial, attrgetter, itemgetter, methodcaller))
