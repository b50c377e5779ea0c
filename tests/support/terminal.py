"""Types into a command that runs on a terminal of its own."""

import os
import select
import subprocess
from contextlib import contextmanager

from .waiting import TIMEOUT_SECONDS


class Terminal:
    def __init__(self, process, keyboard):
        self.process = process
        self._keyboard = keyboard

    def read_until(self, expected):
        """Returns what has been shown since the last call, with its lines joined."""
        shown = b""
        while expected.encode() not in b" ".join(shown.split()):
            assert select.select([self._keyboard], [], [], TIMEOUT_SECONDS)[0], shown
            shown += os.read(self._keyboard, 4096)
        return " ".join(shown.decode().split())

    def answer(self, question, line):
        self.read_until(question)
        os.write(self._keyboard, f"{line}\n".encode())

    def exit_code(self):
        return self.process.wait(TIMEOUT_SECONDS)


@contextmanager
def typed(runner, *arguments):
    keyboard, device = os.openpty()
    streams = dict.fromkeys(["stdin", "stdout", "stderr"], device)
    with subprocess.Popen(runner.command(*arguments), env=runner.env, cwd=runner.cwd, **streams) as process:
        try:
            yield Terminal(process, keyboard)
        finally:
            process.kill()
            os.close(keyboard)
            os.close(device)
