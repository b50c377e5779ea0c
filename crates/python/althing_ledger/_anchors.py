"""Reports the records that a private server has left without an anchor."""

import json
import logging
import shlex
import subprocess
from contextlib import suppress
from pathlib import Path
from typing import Any

log = logging.getLogger("althing_ledger")

STATUS_TIMEOUT = 15.0
"""The most seconds that each `althing status` adds to a process's exit."""


def finish_after_server(program: str, ledger: Path, server_log: Path) -> None:
    """Warns of the records that the server has not anchored, and confirms a stop that came too late for it."""
    try:
        # Offline, because a confirmation is a record too, which this server could not have anchored.
        status = _status(program, ledger, "--offline")
        if status["completeness"] and (count := status["completeness"]["not_anchored"]):
            _warn_of_unanchored(count, ledger, server_log)
        if status["stops"]:
            _status(program, ledger)
    except (OSError, RuntimeError, subprocess.TimeoutExpired, ValueError, LookupError):
        log.warning(
            "Could not tell whether the records in %s are anchored; run `althing records verify` on it.", ledger
        )


def _status(program: str, ledger: Path, *options: str) -> Any:
    command = [program, "status", f"--ledger={ledger}", "--no-input", "--json", *options]
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, timeout=STATUS_TIMEOUT)
    return json.loads(done.stdout)


def _warn_of_unanchored(count: int, ledger: Path, server_log: Path) -> None:
    option = f"--ledger {shlex.quote(str(ledger))}"
    remedy = f"Run `althing records anchor {option}`."
    failure = _last_failure(server_log)
    if failure.get("code") == "clock.unconfirmed":
        cause = "The ledger has been idle for so long that it does not trust this machine's clock."
        remedy = (
            f"If the clock is right, run `althing host confirm-time {option}`, then `althing records anchor {option}`."
        )
    elif failure:
        cause = f"The server could not anchor: {failure.get('detail')}."
    else:
        cause = (
            "The server was killed, ran out of time, has already signed many anchors today, "
            "or has kept its anchor until the host can record it."
        )

    records = "1 record" if count == 1 else f"{count} records"
    log.warning(
        "No anchor covers the last %s in %s, so a change could go unnoticed. %s %s", records, ledger, cause, remedy
    )


def _last_failure(server_log: Path) -> dict[str, Any]:
    """Returns the `code` and `detail` of the server's last failed attempt to anchor, or nothing."""
    for line in reversed(server_log.read_bytes().splitlines()):
        with suppress(ValueError, LookupError, TypeError):  # A panic is not JSON.
            event = json.loads(line)
            fields = event.get("fields", event)
            if event["target"].endswith("::anchors") and "code" in fields:
                return dict(fields)
    return {}
