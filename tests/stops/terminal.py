"""A member at a terminal, who types one command, answers yes to every question, and leaves it running."""

import os
import re
import subprocess
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

QUESTION = re.compile(rb"\[y/n\] *$", re.IGNORECASE)
WAITING = re.compile(rb"Press\s+Enter\s+to\s+stop")
REVIEW = re.compile(rb"Press\s+Enter\s+to\s+review")


class Terminal:
    def __init__(
        self, start: Callable[[int], subprocess.Popen[bytes]], log: Path, before_signing: Callable[[], None] | None
    ) -> None:
        """`start` gets the descriptor for the command's three streams. `before_signing` runs at the first question."""
        self._before_signing = before_signing
        self._keyboard, device = os.openpty()
        self.began = time.monotonic()
        self.process = start(device)
        os.close(device)
        self.is_waiting = False
        """Whether the command has said that it waits for the ledger, which is no hang."""
        threading.Thread(target=self._attend, args=(log,), daemon=True).start()

    def _attend(self, log: Path) -> None:
        unanswered = b""
        # Reading fails once the command has ended.
        with suppress(OSError), log.open("ab", buffering=0) as screen:
            while shown := os.read(self._keyboard, 4096):
                screen.write(shown)
                unanswered += shown
                self.is_waiting = WAITING.search(unanswered) is not None
                for prompt, answer in ((QUESTION, b"y\n"), (REVIEW, b"\n")):
                    if prompt.search(unanswered):
                        unanswered = b""
                        self.is_waiting = False
                        self._answer(answer)
        os.close(self._keyboard)

    def _answer(self, answer: bytes) -> None:
        if self._before_signing:
            self._before_signing()
            self._before_signing = None
        os.write(self._keyboard, answer)
