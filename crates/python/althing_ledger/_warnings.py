"""Warnings about how the package is called, which would flood the log if every call repeated them.

They are logged, because a filter can turn `warnings.warn` into an exception in the caller.
"""

from collections.abc import Mapping
from functools import lru_cache

from ._spool import log

PERSON_KEYS = ("patient", "patient_id", "user", "user_id")
"""The fields that name a person in an imported log, so that callers expect the same of a keyword."""


@lru_cache(maxsize=4096)
def warn_once(message: str) -> None:
    log.warning("%s", message)


def warn_of_readable_persons(context: Mapping[str, object]) -> None:
    for key in PERSON_KEYS:
        if context.get(key) is not None:
            warn_once(
                f"{key}= is stored as readable context, and `althing records forget` does not find records by it. "
                "To name a person, use person= instead, which stores a pseudonym. "
                "In `audited`, it is a function of the call's arguments."
            )
