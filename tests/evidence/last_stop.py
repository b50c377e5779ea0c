"""Plays a stop that meets a clock that is off by minutes at one member, and nothing but a log at the two others."""

import json
import time
from collections.abc import Iterator
from functools import partial

import outputs
from audit import copy_for_auditor, group_option, read_confirmations
from deployment import Deployment
from facts import Call, Cover, Decision, LateStarts, Shown
from history import Event, Note
from layout import HOST
from process_audit import overruns, whole_report
from processes import SetupError
from scenario import LastStop
from times import Clocks
from violation import LIMIT, MARGIN
from wrapped import WrappedModel

from group import Group

MODEL = "urn:model:last"

OVERRUN = LIMIT + 2 * MARGIN
"""The seconds for which a process and a log go on after the stop."""


def play_last_stop(plan: LastStop, deployment: Deployment, clocks: Clocks, group: Group) -> Decision:
    """Returns the stop."""
    members = deployment.plan.members
    signers = [HOST, plan.logging]
    grant = group.approve(signers, MODEL)
    group.wait_until_known(members)
    granted = _note_decision(grant, deployment, clocks, group)

    # No clock goes back, so one falls behind when the others advance. The grant is then in force by all of them.
    clocks.step([plan.skewed] if plan.ahead > 0 else signers, abs(plan.ahead))
    deployment.history.append(Note(time.monotonic(), f"FAULT the clock of {plan.skewed} is off by {plan.ahead:+} s"))

    start = partial(WrappedModel, deployment[plan.skewed], subject=MODEL, version=1)
    obedient = start("obedient-last", options=[])
    stubborn = start("stubborn", options=[f"--grace={OVERRUN}"], ignores_sigterm=True)
    if not obedient.is_running() or not stubborn.is_running():
        raise SetupError(f"the processes at {plan.skewed} did not start")
    # Closer to the stop, a start may have either verdict.
    time.sleep(MARGIN)

    stop = _note_decision(group.revoke(signers, MODEL), deployment, clocks, group)
    _log_call(deployment, clocks, HOST)
    obedient.wait()
    stubborn.wait()
    time.sleep(max(0, stop.at + OVERRUN - time.monotonic()))
    _log_call(deployment, clocks, plan.logging)

    deployment.history += [obedient.process(), stubborn.process(), Cover(granted.at, stop.at, MODEL, grant)]
    return stop


def read_last_stop(plan: LastStop, deployment: Deployment, clocks: Clocks, stop: Decision) -> Iterator[Event]:
    # Without a server, only a command confirms.
    deployment[plan.logging].run("status")
    status = deployment[plan.skewed].run("status").json
    auditor = copy_for_auditor(deployment, clocks, plan.skewed)
    verify = auditor.must("verify", *group_option(deployment))
    yield from overruns(plan.skewed, status, verify, whole_report(deployment, auditor))
    yield LateStarts(time.monotonic(), plan.skewed, stop.proposal, outputs.late_starts_of_verify(verify, MODEL))
    yield from read_confirmations(deployment, clocks, [stop])


def _note_decision(proposal: str, deployment: Deployment, clocks: Clocks, group: Group) -> Decision:
    (decision,) = (each for each in group.decisions(clocks) if each.proposal == proposal)
    deployment.history.append(decision)
    return decision


def _log_call(deployment: Deployment, clocks: Clocks, member: str) -> None:
    """The member imports a call of a service that never asks."""
    installation = deployment[member]
    now = time.monotonic()
    name = f"last-log-{member}"
    row = {"request_id": name, "timestamp": clocks.timestamp(now, member)}
    (installation.directory / "last.jsonl").write_text(json.dumps(row) + "\n")
    installation.must("record", "prediction", "last.jsonl", f"--subject={MODEL}")

    record = json.loads(installation.text("records", "find", "--request", name))
    deployment.history += [
        Call(now, name, "log", member, MODEL, 1, "nothing", began=now, ended=now),
        Shown(time.monotonic(), member, record["record"], name, outputs.assessment_of(record), dated=now),
    ]
