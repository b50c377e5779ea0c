"""Runs one seed: set-up, the workloads, the incidents and the audit."""

import time
from pathlib import Path

from audit import Audit
from deployment import Deployment
from history import Event, History
from incidents import Incidents
from scenario import Scenario
from traffic import Traffic

import rules
from group import Group

SETTLE = 12
"""Seconds in which a late lease may still correct a confirmation, and a server may still update its totals."""


def play(recording_service: Path, scenario: Scenario, deployment: Deployment, database_template: Path) -> None:
    deployment.build(database_template)
    for member, skew in scenario.skews:
        deployment[member].clock.set(skew)
    group = Group(deployment)
    group.release(scenario.members[:2], replaces=False)
    group.wait_until_known(scenario.members)

    traffic = Traffic(scenario, deployment, group, recording_service)
    try:
        traffic.start()
        incidents = Incidents(deployment, group, traffic)
        for incident in scenario.incidents:
            incidents.play(incident)
        traffic.finish()
    finally:
        traffic.end()
        deployment.history += traffic.calls()

    audit = Audit(scenario, deployment, group, traffic)
    deployment.history += audit.decisions
    for member in scenario.members:
        deployment.history += audit.read_copy(member)
    deployment.history += _last_words(audit, scenario.members, deployment.history)


def _last_words(audit: Audit, members: list[str], history: History) -> list[Event]:
    """Reads the running installations until they break no rule that the history alone keeps, or their time is up."""
    deadline = time.monotonic() + SETTLE
    known = _breaches(history)
    while True:
        words: list[Event] = []
        for member in members:
            words += audit.read_installation(member)
        words += audit.read_confirmations()
        if _breaches(history + words) == known or time.monotonic() > deadline:
            return words
        time.sleep(2)


def _breaches(history: History) -> int:
    return len(rules.judge(history))
