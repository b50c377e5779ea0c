"""The JSON of a call's arguments, whose hash is recorded, and whether that JSON covers their content.

An unknown object still contributes its `repr`, and the record is marked. Leaving the hash out would lose the other
arguments, and would change the hashes of classes whose `repr` does show everything.
"""

import time
from collections.abc import Callable
from typing import Any

from ._conversion import Converter
from ._interruptions import reraise_if_callers
from ._large import by_bytes
from ._warnings import warn_once


class Input:
    """A snapshot of a call's arguments. Taking it raises only the caller's own exceptions."""

    def __init__(self, subject: str, arguments: Any, input_as: Callable[[Any], object] | None = None) -> None:
        self._subject = subject
        self.is_complete = True
        started = time.thread_time()

        if input_as:
            arguments = {name: self._apply(input_as, value) for name, value in arguments.items()}
        converter = Converter(by_bytes)
        self.json = converter.to_json(arguments)
        self.has_large_values = converter.has_replaced
        for gap in sorted(converter.gaps):
            self._note_gap(gap)
        self.seconds = time.thread_time() - started
        """The CPU time that the snapshot took."""

    def _apply(self, input_as: Callable[[Any], object], value: object) -> object:
        try:
            return input_as(value)
        except Exception as error:  # Don't send what `input_as` was meant to leave out.
            reraise_if_callers(error)
            self._note_gap(f"an argument for which input_as raised {type(error).__name__}")
            return {"input_as_error": type(error).__name__}

    def _note_gap(self, what: str) -> None:
        self.is_complete = False
        warn_once(
            f"The input hash of {self._subject} may not cover the content of {what}, so such records are marked "
            "missing-field. Pass an input_as function that returns the content, for example as bytes or a dict."
        )
