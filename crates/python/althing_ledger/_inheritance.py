"""Passes the chosen ledger directory on to child processes, which under `spawn` share no memory with their parent."""

import json
import logging
import os
import sys
from pathlib import Path

log = logging.getLogger("althing_ledger")

VARIABLE = "ALTHING_PYTHON_LEDGER"


def pass_on(ledger: Path | None, server_options: list[str]) -> None:
    """Makes the processes that start from now on use this directory, or with `None` use `ALTHING_URL`."""
    if ledger is None:
        os.environ.pop(VARIABLE, None)
        return

    previous = inherited()
    if (previous is None or previous[0] != ledger) and _has_workers():
        log.warning(
            "Worker processes have already started, and do not use the ledger in %s, so they ask ALTHING_URL instead. "
            "Choose the ledger before the first use of joblib or multiprocessing.",
            ledger,
        )
    choice = {"ledger": str(ledger), "options": server_options, "url": os.environ.get("ALTHING_URL")}
    os.environ[VARIABLE] = json.dumps(choice)


def inherited() -> tuple[Path, list[str]] | None:
    """Returns the directory and its server's options, unless this process was given an `ALTHING_URL` of its own."""
    text = os.environ.get(VARIABLE)
    if not text:
        return None
    try:
        choice = json.loads(text)
        if os.environ.get("ALTHING_URL") not in (None, choice["url"]):
            return None
        return Path(choice["ledger"]), list(choice["options"])
    except (ValueError, LookupError, TypeError) as error:
        # Ignoring it would send the calls to another ledger.
        raise ValueError(f"{VARIABLE} is set by the package itself; unset it, and call use_ledger instead") from error


def _has_workers() -> bool:
    """joblib reuses its workers, and a fork server gives its own old environment to each new one."""
    multiprocessing = sys.modules.get("multiprocessing")
    if multiprocessing and multiprocessing.active_children():
        return True
    fork_server = getattr(sys.modules.get("multiprocessing.forkserver"), "_forkserver", None)
    return getattr(fork_server, "_forkserver_pid", None) is not None
