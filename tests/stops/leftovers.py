"""The part of rule 6 that follows a false alarm: only a fresh stop ends a model that the group has allowed again."""

import time
from collections.abc import Iterator
from dataclasses import dataclass

from deployment import SUBJECT, Deployment
from entrances import DENIED
from history import Event, History, events
from oracle import Violation
from processes import SetupError
from screens import Reader


@dataclass(frozen=True)
class Followed(Event):
    """One member, who can't stop the model alone, has followed a suggestion or approved a leftover vote."""

    machine: str
    suggestion: str
    is_denied: bool

    def __str__(self) -> str:
        return f"after `{self.suggestion}`, {self.machine} {'DENIES' if self.is_denied else 'does not deny'}"


def follow_everything(deployment: Deployment) -> None:
    """Call this after the prelude, when every open vote is a leftover of its stop."""
    machine = deployment.plan.follower
    if machine is None:
        return
    installation = deployment[machine]
    votes = installation.must("proposal", "list", "--status=open")["proposals"]
    by_id = [f"vote {vote['proposal_id']} approve" for vote in votes]
    if not by_id:
        raise SetupError("the false alarm has left no vote open")

    reader = Reader(deployment, machine)
    links = reader.suggestions("page") if deployment.plan.signs_on_pages(machine) else []
    # A refusal suggests a fresh stop, which must not join a leftover either.
    for suggestion in [*reader.suggestions("terminal"), *links, *by_id, f"stop {SUBJECT}"]:
        reader.follow(suggestion)
        is_denied = installation.run("check", SUBJECT).code == DENIED
        deployment.history.append(Followed(time.monotonic(), machine, suggestion, is_denied))


def judge(history: History) -> Iterator[Violation]:
    for followed in events(history, Followed):
        if followed.is_denied:
            yield Violation(6, "stopped by a false alarm's leftover", followed.machine)
