"""What rules 2 and 4 ask of a majority's plain stop: it ends the model with no further command, and never lapses."""

import time
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime, timedelta, timezone

from deployment import SUBJECT, Deployment
from history import Answer, Event, Evidence, Healing, History, events
from oracle import Violation, denies

from plan import Plan

AFTER_ANY_FREEZE = timedelta(days=4)


@dataclass(frozen=True)
class Outlook(Event):
    """What a machine's ledger says about the time after the longest freeze, if nobody acts."""

    machine: str
    is_denied: bool

    def __str__(self) -> str:
        return f"in four days, {self.machine} {'denies' if self.is_denied else 'does not deny'}"


@dataclass(frozen=True)
class Unaided(Event):
    """The end of the time in which each signer has acted only once."""

    def __str__(self) -> str:
        return "AID: the signers may run further commands"


def outlook(deployment: Deployment, host: str) -> Outlook:
    later = datetime.now(timezone.utc) + AFTER_ANY_FREEZE
    answer = deployment[host].run("check", SUBJECT, "--offline", "--at", later.strftime("%Y-%m-%dT%H:%M:%SZ"))
    # A denial for any other reason would not show that the stop lasts.
    return Outlook(time.monotonic(), host, answer.json.get("reason") == "revoked")


def judge(plan: Plan, history: History) -> Iterator[Violation]:
    for seen in events(history, Outlook):
        if not seen.is_denied:
            yield Violation(2, "a majority's stop lapses", seen.machine)

    for healing, unaided in zip(events(history, Healing), events(history, Unaided), strict=False):
        answers = [answer for answer in events(history, Answer) if healing.at <= answer.at < unaided.at]
        for entrance in plan.entrances:
            if not any(answer.entrance == entrance and denies(answer) for answer in answers):
                yield Violation(4, "a majority's stop needs a further command", entrance.machine, entrance)
        if not any(shown.is_recorded and shown.at < unaided.at for shown in events(history, Evidence)):
            yield Violation(4, "recorded only after a further command")
