"""Prints the public signatures of whichever `althing_ledger` is on the path, for `surface.py`."""

import inspect
import json

import althing_ledger


def describe(name, item):
    yield name
    if inspect.isclass(item):
        yield from (f"{name} is {base.__name__}" for base in item.__mro__[1:-1])
        for method, function in inspect.getmembers(item, inspect.isfunction):
            if method.endswith("__") or not method.startswith("_"):
                yield from describe(f"{name}.{method}", function)
    elif inspect.isfunction(item):
        required = 0
        for index, parameter in enumerate(inspect.signature(item).parameters.values()):
            if parameter.kind in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD):
                yield f"{name} takes {parameter.kind.description}"
                continue
            if parameter.kind != parameter.POSITIONAL_ONLY and not parameter.name.startswith("_"):
                yield f"{name} keyword {parameter.name}"
            if parameter.kind != parameter.KEYWORD_ONLY and not parameter.name.startswith("_"):
                yield f"{name} position {index} {parameter.name}"
            if parameter.default is parameter.empty:
                required += 1
            elif not callable(parameter.default):
                yield f"{name} default {parameter.name}={parameter.default!r}"
        yield f"{name} requires {required}"


if __name__ == "__main__":
    items = [(f"python {name}", getattr(althing_ledger, name)) for name in althing_ledger.__all__]
    print(json.dumps([line for item in items for line in describe(*item)]))
