"""Options whose value is a function, which is called for each call."""

import inspect
from collections.abc import Mapping
from functools import partial
from operator import attrgetter, itemgetter, methodcaller
from typing import Any


def resolve_functions(options: Mapping[str, Any], /, *args: object, **kwargs: object) -> dict[str, object]:
    """Replaces each function by its result for these arguments."""
    return {key: value(*args, **kwargs) if _is_function(value) else value for key, value in options.items()}


def _is_function(value: object) -> bool:
    """A class or a model is callable too, but stands for its text. Calling a model would run it before the check."""
    return inspect.isroutine(value) or isinstance(value, (partial, attrgetter, itemgetter, methodcaller))
