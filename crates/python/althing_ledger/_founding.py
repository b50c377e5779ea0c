"""Sets up a group of one in a new directory, with the `althing` command.

The set-up takes several commands, and a process can be killed between any two. A marker in the directory tells the
next process that the ledger is this module's unfinished work. A ledger without the marker is never changed.
"""

import fcntl
import json
import os
import subprocess
from pathlib import Path

from ._file_locks import lock_file
from ._keeper import error_message, key_directory
from ._private import NotStarted, find_program
from ._spool import log, set_aside_spool

MARKER = ".python-setup-v1"


def found_if_new(ledger: Path, model: str, member: str) -> None:
    """Founds a group and approves the model, unless the directory is in use. Raises `NotStarted` or `OSError`."""
    ledger.mkdir(0o750, parents=True, exist_ok=True)
    directory = os.open(ledger, os.O_RDONLY)
    try:
        lock_file(directory, fcntl.LOCK_EX)
        marker = ledger / MARKER
        if not _contents(ledger):
            marker.touch(0o600)
            os.fsync(directory)
        if not marker.exists():
            return

        try:
            _found(ledger, directory, model, member)
        except NotStarted:
            if _contents(ledger) == {MARKER}:  # Leave the directory empty, for example for a restore.
                marker.unlink()
            raise
        marker.unlink()
        os.fsync(directory)
        # A job that starts in another directory would otherwise begin a second log unnoticed.
        log.warning(
            "Set up a new ledger in %s, in which %s may run.\n"
            "Its key is in %s. Keep both: it can't start without the key.",
            ledger,
            model,
            key_directory(),
        )
    finally:
        fcntl.flock(directory, fcntl.LOCK_UN)  # A process that was forked meanwhile would hold on to it.
        os.close(directory)


def _contents(ledger: Path) -> set[str]:
    return set(os.listdir(ledger)) - {"lost+found"}  # A new volume has that.


def _found(ledger: Path, lock: int, model: str, member: str) -> None:
    def run(*arguments: str, harmless: str | None = None) -> bytes:
        command = [find_program(), f"--ledger={ledger}", "--no-input", "--json", *arguments]
        # The command finishes even if this process's group is killed, so it inherits the lock.
        done = subprocess.run(
            command, stdin=subprocess.DEVNULL, capture_output=True, pass_fds=[lock], start_new_session=True
        )
        output = done.stdout + done.stderr
        if done.returncode != 0 and not (harmless and json.dumps(harmless).encode() in output):
            raise NotStarted(error_message(output))
        return done.stdout

    run("key", "new", "--", member, harmless="key.exists")
    run("init", "--if-missing", f"--name={member}", f"--founder={member}")
    # Only now, because `init` refuses to replace a ledger that may yet be restored.
    set_aside_spool(ledger)

    # The marker can outlast the approval, and people may have revoked the model since.
    if not json.loads(run("proposal", "list"))["proposals"]:
        run("propose", "authorize-model", "--title=First model", "--approve", f"--as={member}", "--", model)
