"""Runs `althing`. The environment variable ALTHING names the program, which is the debug build by default."""

import json
import os
import shutil
from pathlib import Path

from . import processes

ROOT = Path(__file__).resolve().parents[2]

_name = os.environ.get("ALTHING", ROOT / "target/debug/althing")
ALTHING = Path(shutil.which(_name) or _name).absolute()


def places(directory):
    """The environment variables that put a machine's ledger, keys and state in one directory."""
    return {f"ALTHING_{name.upper()}": str(directory / name) for name in ("ledger", "keys", "state")}


def documents(text):
    """Parses one JSON document, which may span lines, or any number of them with one on each line."""
    try:
        return [json.loads(text)]
    except ValueError:
        return [json.loads(line) for line in text.splitlines()]


class Runner:
    """The program on one machine. Without `env` or `cwd`, commands inherit those of the test."""

    def __init__(self, program=ALTHING, env=None, cwd=None):
        self.program = program
        self.env = env
        self.cwd = cwd

    def command(self, *arguments):
        """A suite that writes each command as one string overrides this to split the string."""
        return [self.program, *arguments]

    def attempt(self, *arguments, stdin=None):
        """Returns the finished process, whatever its exit code."""
        return processes.attempt(*self.command(*arguments), input=stdin, env=self.env, cwd=self.cwd)

    def output(self, *arguments, code=0, stdin=None):
        """Checks the exit code, and returns the text that the command printed."""
        return processes.output(self.attempt(*arguments, stdin=stdin), code)

    def lines(self, *arguments, code=0, stdin=None):
        """Checks the exit code, and returns the documents that the command printed with `--json`."""
        return documents(self.output("--json", *arguments, code=code, stdin=stdin))

    def run(self, *arguments, code=0, stdin=None):
        """Like `lines`, for a command that prints one document. Returns None if it printed nothing."""
        return json.loads(self.output("--json", *arguments, code=code, stdin=stdin) or "null")

    def background(self, *arguments, **options):
        return processes.background(*self.command(*arguments), env=self.env, cwd=self.cwd, **options)
