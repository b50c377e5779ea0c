"""Choosing a ledger directory at start-up, and leaving nothing behind at exit."""

import atexit
import os
import time
from pathlib import Path

from ._founding import found_if_new
from ._pool import wait_for_threads
from ._private import NotStarted
from ._retry import EXIT_TIMEOUT, deliver_before_leaving, deliver_meanwhile
from ._server import Rejected, address, inherit_ledger, leave_private_server, select_ledger
from ._settings import pin_paths
from ._slow_calls import end_running_calls
from ._transcripts import Transcript
from ._worker import wait_for_jobs

pin_paths()
inherit_ledger()


def init_ledger(
    directory: str | os.PathLike[str], *, model: str, member: str = "owner", erasable: bool = False
) -> None:
    """Sets up a group of one that allows `model`, if the directory is new or empty. Then does what `use_ledger` does.

    `member` is your name in the group, and the name of your key, which is created if you have none of that name.
    `erasable` starts the server with `--erasable`. Calls that name a person can be erased without it.
    An existing ledger is used as it is: nothing is approved in it, so a revoked model stays revoked.
    For the same reason, it sets up no ledger while another from this function has stopped `model`.
    Any number of workers may call this at once. Raises `Unreachable` if the ledger cannot be set up or opened.
    """
    ledger = Path(directory).expanduser().resolve()
    try:
        found_if_new(ledger, model, member)
    except (NotStarted, OSError) as error:
        raise Rejected(f"the ledger in {ledger} cannot be set up: {error}") from error
    _switch_to(ledger, ["--erasable"] if erasable else [])


def use_ledger(directory: str | os.PathLike[str] | None) -> None:
    """Uses a ledger directory instead of `ALTHING_URL`, or with `None` stops doing so.

    The package runs `althing serve` on it, for this user only, until the last process that uses it ends or stops.
    That process waits while the server anchors the new records, and logs a warning if some remain unanchored.
    Processes that start after this call, such as joblib's workers, use the same directory.
    Call this at start-up; any number of workers may. Raises `Unreachable` if the ledger cannot be opened.

    Leaving a ledger cuts and records the streams that are still open. With `None`, that also applies to `ALTHING_URL`,
    so a server that ends by a signal should call `use_ledger(None)` in its shutdown hook.
    """
    _switch_to(None if directory is None else Path(directory).expanduser().resolve(), [])


def _switch_to(ledger: Path | None, server_options: list[str]) -> None:
    if ledger is None or str(ledger) != address():
        _finish_calls()
    deliver_before_leaving()
    select_ledger(ledger, server_options)
    if ledger is not None:
        deliver_meanwhile()


def _finish_calls() -> None:
    """Sends or spools every record that is still only in memory."""
    deadline = time.monotonic() + EXIT_TIMEOUT
    Transcript.cut_all()
    wait_for_jobs(EXIT_TIMEOUT)
    wait_for_threads(deadline - time.monotonic())


@atexit.register
def _at_exit() -> None:
    _finish_calls()
    end_running_calls()
    wait_for_jobs(EXIT_TIMEOUT)
    deliver_before_leaving()
    leave_private_server()
