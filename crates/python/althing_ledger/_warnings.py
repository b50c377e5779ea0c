"""Warnings about how the package is called, which would flood the log if every call repeated them.

They are logged, because a filter can turn `warnings.warn` into an exception in the caller.
"""

from functools import lru_cache

from ._spool import log

SLOW_SECONDS = 0.05
"""The CPU time from which converting a call's values is worth a warning, if the call took a tenth of that or less."""

_slow_subjects: set[str] = set()


@lru_cache(maxsize=4096)
def warn_once(message: str) -> None:
    log.warning("%s", message)


def warn_if_slow(subject: str, conversion_seconds: float, call_seconds: float) -> None:
    if conversion_seconds < max(SLOW_SECONDS, 10 * call_seconds) or subject in _slow_subjects:
        return
    _slow_subjects.add(subject)
    log.warning(
        "Recording a call of %s took %.0f ms, and the call itself %.0f ms. For many small arrays, pass "
        "input_as=althing.hash_arrays to `audited`, and for a long list or a file, a function that returns an array or "
        "a checksum. Either changes the input hashes. For a long result, pass record_as=althing.hash_arrays.",
        subject,
        conversion_seconds * 1000,
        call_seconds * 1000,
    )
