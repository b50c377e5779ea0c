"""Sets up a group of one in a new directory, with the `althing` command.

The set-up takes several commands, and a process can be killed between any two. A marker in the directory tells the
next process that the ledger is this module's unfinished work. A ledger without the marker is never changed.

A program that is deployed to a new directory, or that cron starts elsewhere, may name a new one, and a second ledger
would approve a revoked model again. So each model's ledgers are listed in the state directory, with a file that holds
each one's path.
"""

import fcntl
import json
import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from hashlib import sha256
from pathlib import Path

from ._file_locks import lock_file
from ._keeper import error_message, key_directory
from ._private import NotStarted, find_program
from ._question import full_name
from ._settings import state_root
from ._spool import log, set_aside_spool

MARKER = ".python-setup-v1"

DENIED = 3
"""The exit code of a check that says no."""


def found_if_new(ledger: Path, model: str, member: str) -> None:
    """Founds a group and approves the model, unless the directory is in use. Raises `NotStarted` or `OSError`."""
    known = Path(state_root(), "python-ledgers-v1", sha256(full_name(model, "model").encode()).hexdigest())
    known.mkdir(0o700, parents=True, exist_ok=True)
    with _locked(known):
        if not _is_ledger(ledger):
            _check_other_ledgers(known, model)
        # Before the set-up, which can outlive this process.
        _add_to_list(known, ledger)
        _set_up(ledger, model, member)


@contextmanager
def _locked(directory: Path) -> Iterator[int]:
    descriptor = os.open(directory, os.O_RDONLY)
    try:
        lock_file(descriptor, fcntl.LOCK_EX)
        yield descriptor
    finally:
        fcntl.flock(descriptor, fcntl.LOCK_UN)  # A process that was forked meanwhile would hold on to it.
        os.close(descriptor)


def _is_ledger(directory: Path) -> bool:
    """Also true if its set-up is unfinished."""
    return (directory / "ledger").is_dir() or (directory / MARKER).exists()


def _check_other_ledgers(known: Path, model: str) -> None:
    for entry in sorted(known.glob("*.path")):
        other = Path(os.fsdecode(entry.read_bytes()))
        if not _is_ledger(other):
            continue
        if not (other / MARKER).exists() and (objection := _objection(other, model)):
            raise NotStarted(
                f"{model} already has a ledger in {other}, and a new one would approve it although {objection}. "
                "Give init_ledger that directory. In tests, set ALTHING_STATE to a directory of their own"
            )
        log.warning("%s already has a ledger in %s. A stop there will not reach this program.", model, other)


def _objection(ledger: Path, model: str) -> str | None:
    """Says why a ledger does not let the model run, unless it does or has never decided on it."""
    command = [*_command(ledger), "--offline", "check", "--kind=model", "--", model]
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True)
    if done.returncode not in (0, DENIED):
        return f"that one can't be asked: {error_message(done.stdout + done.stderr)}"
    answer = json.loads(done.stdout)
    is_unknown = answer["reason"] == "no-grant" and not answer.get("local_denial")
    return None if answer["allowed"] or is_unknown else "that one has stopped or limited it"


def _command(ledger: Path) -> list[str]:
    return [find_program(), f"--ledger={ledger}", "--no-input", "--json"]


def _add_to_list(known: Path, ledger: Path) -> None:
    entry = known / f"{sha256(bytes(ledger)).hexdigest()}.path"
    if entry.exists():
        return
    with open(known / "new", "wb") as draft:
        draft.write(bytes(ledger))
        draft.flush()
        os.fsync(draft.fileno())
    os.rename(known / "new", entry)


def _set_up(ledger: Path, model: str, member: str) -> None:
    ledger.mkdir(0o750, parents=True, exist_ok=True)
    with _locked(ledger) as directory:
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
        log.warning(
            "Set up a new ledger in %s, in which %s may run.\n"
            "Its key is in %s. Keep both: it can't start without the key.",
            ledger,
            model,
            key_directory(),
        )


def _contents(ledger: Path) -> set[str]:
    return set(os.listdir(ledger)) - {"lost+found"}  # A new volume has that.


def _found(ledger: Path, lock: int, model: str, member: str) -> None:
    def run(*arguments: str, harmless: str | None = None) -> bytes:
        command = [*_command(ledger), *arguments]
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
