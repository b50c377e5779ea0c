"""The part of rule 2 that outlives a seed: a plain stop that a majority runs within a day never lapses."""

import time
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime, timedelta, timezone

from deployment import SUBJECT, Deployment
from history import Event, History, events
from oracle import Violation

AFTER_ANY_FREEZE = timedelta(days=4)


@dataclass(frozen=True)
class Outlook(Event):
    """What a machine's ledger says about the time after the longest freeze, if nobody acts."""

    machine: str
    is_denied: bool

    def __str__(self) -> str:
        return f"in four days, {self.machine} {'denies' if self.is_denied else 'does not deny'}"


def look_ahead(deployment: Deployment, host: str) -> None:
    """Call this once the stop has settled."""
    if not deployment.plan.is_plain:
        return
    later = datetime.now(timezone.utc) + AFTER_ANY_FREEZE
    answer = deployment[host].run("check", SUBJECT, "--offline", "--at", later.strftime("%Y-%m-%dT%H:%M:%SZ"))
    # A denial for any other reason would not show that the stop lasts.
    deployment.history.append(Outlook(time.monotonic(), host, answer.json.get("reason") == "revoked"))


def judge(history: History) -> Iterator[Violation]:
    for outlook in events(history, Outlook):
        if not outlook.is_denied:
            yield Violation(2, "a majority's stop lapses", outlook.machine)
