"""Runs one seed: set-up, the workloads, the incidents and their audit, then the lasting processes, and a last stop."""

import time
from collections.abc import Callable, Iterable
from functools import partial
from pathlib import Path

from audit import Audit, read_confirmations
from deployment import Deployment
from endings import play_endings
from history import Event, History
from incidents import Incidents
from last_stop import play_last_stop, read_last_stop
from process_audit import ProcessAudit
from scenario import Scenario
from services import play_services
from times import Clocks
from traffic import Traffic

import rules
from group import WORKER, Group

PAUSES = (1, 2, 4, 8, 16, 32)
"""Seconds between readings of what may still be corrected. A late record has a minute to correct a confirmation."""


def play(recording_service: Path, scenario: Scenario, deployment: Deployment, database_template: Path) -> None:
    deployment.build(database_template)
    clocks = Clocks(scenario, deployment)
    clocks.set()
    group = Group(deployment)
    group.approve(scenario.members[:2], WORKER)
    group.release(scenario.members[:2], replaces=False)
    group.wait_until_known(scenario.members)

    _play_calls(recording_service, scenario, deployment, clocks, group)
    _play_processes(scenario, deployment, clocks, group)
    # This leaves a clock wrong.
    stop = play_last_stop(scenario.last_stop, deployment, clocks, group)
    _add_last_words(deployment.history, partial(read_last_stop, scenario.last_stop, deployment, clocks, stop))


def _play_calls(
    recording_service: Path, scenario: Scenario, deployment: Deployment, clocks: Clocks, group: Group
) -> None:
    traffic = Traffic(scenario, deployment, group, recording_service)
    try:
        traffic.start()
        incidents = Incidents(deployment, group, traffic)
        for incident in scenario.incidents:
            incidents.play(incident)
        traffic.finish()
    finally:
        traffic.end()
        deployment.history += [*traffic.calls(), *traffic.processes()]
    closing = play_endings(deployment, group, scenario.worker, recording_service)

    audit = Audit(deployment, clocks, group, [*traffic.workloads, *closing])
    deployment.history += audit.decisions
    for member in scenario.members:
        deployment.history += audit.read_copy(member)
    deployment.history += audit.read_all_copies()

    def read_installations() -> Iterable[Event]:
        for member in scenario.members:
            yield from audit.read_installation(member)
        yield from read_confirmations(deployment, clocks, audit.decisions)

    _add_last_words(deployment.history, read_installations)


def _play_processes(scenario: Scenario, deployment: Deployment, clocks: Clocks, group: Group) -> None:
    """This comes after the calls, because it sets the clocks forward by about a month."""
    first_day, midnight = clocks.jump_to_end_of_month(scenario.services.midnight)
    play_services(scenario.services, deployment, clocks, group, midnight)

    audit = ProcessAudit(deployment, clocks, first_day, midnight)
    _add_last_words(deployment.history, partial(audit.read, scenario.members))
    deployment.history.append(audit.read_after_pruning(scenario.services.staying))


def _add_last_words(history: History, read: Callable[[], Iterable[Event]]) -> None:
    """Repeats a reading until it breaks no rule that the history alone keeps, or its time is up."""
    known = len(rules.judge(history))
    words = list(read())
    for pause in PAUSES:
        if len(rules.judge(history + words)) == known:
            break
        time.sleep(pause)
        words = list(read())
    history += words
