"""The checker of stops, as seeds.py runs it: a trial, the oracle and the exceptions."""

from pathlib import Path

import lasting
import leftovers
import oracle
from deployment import Deployment
from exceptions import exception_for
from history import History
from oracle import Violation
from seeds import Checker, Outcome
from trial import Trial

from plan import Plan

StopOutcome = Outcome[Plan, Violation]


def _play(_: Plan, deployment: Deployment, database_template: Path) -> None:
    Trial(deployment).run(database_template)


def _judge(plan: Plan, history: History, is_finished: bool) -> dict[Violation, str | None]:
    found: dict[Violation, str | None] = {}
    for violation in [*oracle.judge(plan, history), *lasting.judge(plan, history), *leftovers.judge(history)]:
        # An unfinished history proves nothing, except that a command which hung did hang.
        if is_finished or violation.rule == 7:
            exception = exception_for(plan, violation)
            found[violation] = exception.text if exception else None
    return found


STOPS = Checker(_play, _judge)
