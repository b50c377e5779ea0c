"""Plays the lasting processes under `althing run`, while a month ends. Some of them still run afterwards."""

import math
import time
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from deployment import Deployment
from facts import Cover, Decision, Process
from history import Note, events
from layout import HOST
from processes import SetupError, wait_for
from scenario import Services
from times import Clocks
from violation import MARGIN
from wrapped import WrappedModel

from group import Group
from plan import Fault

STOPPED = "urn:model:stopped"
HANDED_OVER = "urn:model:handed-over"
STAYING = "urn:model:staying"

OVERRUN = 17
"""The seconds for which a member misses the stop. Even a lease's last renewal then comes over ten seconds after it."""

SHORT_TERM = ["--tolerance=10", "--grace=1"]
"""A killed wrapper's lease expires 20 seconds after its term, and the seed has to wait for that."""


def play_services(services: Services, deployment: Deployment, clocks: Clocks, group: Group, midnight: float) -> None:
    members = deployment.plan.members
    signers = [member for member in members if member != services.cut_off]
    group.wait_until_known(members)
    grants = {subject: group.approve(signers, subject) for subject in (STOPPED, HANDED_OVER, STAYING)}
    group.wait_until_known(members)

    url: dict[str, str | None] = {}
    if services.uses_url:
        url = {**deployment.client_settings(services.staying, services.staying), "ALTHING_LEDGER": None}
    staying = _start(deployment, services.staying, "staying", STAYING, settings=url)
    handed_over = _start(deployment, services.handed_over, "handed-over", HANDED_OVER)
    term = SHORT_TERM if services.end == "killed" else []
    overrunning = _start(deployment, services.cut_off, "overrunning", STOPPED, term)
    # Neither of these two may become a finding.
    obedient = _start(deployment, signers[-1], "obedient", STOPPED)
    finished = _start(deployment, services.cut_off, "finished", STOPPED)
    finished.end()

    deployment.network.cut(Fault("cut-with-reset", services.cut_off))
    deployment.history.append(Note(time.monotonic(), f"FAULT cut-with-reset {services.cut_off}"))
    stop = group.freeze(signers, STOPPED) if services.end == "lifted" else group.revoke(signers, STOPPED)
    heal_at = max(time.monotonic() + OVERRUN, midnight + 2 * MARGIN)
    second_grant = group.approve(signers, HANDED_OVER)
    hand_over = group.revoke_spare_grant(signers, HANDED_OVER, grants[HANDED_OVER])
    obedient.wait()
    time.sleep(max(0, heal_at - time.monotonic()))

    if services.end == "killed":
        overrunning.kill_with_wrapper()
    elif services.end == "lifted":
        group.lift(signers, [STOPPED])
    deployment.network.heal()
    deployment.history.append(Note(time.monotonic(), "HEALED every link"))
    group.wait_until_known(members)
    if services.end == "heard":
        overrunning.wait()
    handed_over.end()

    overrun = overrunning.process()
    if services.end == "killed":
        overrun = _as_last_renewed(overrun, deployment, clocks)
    deployment.history += [overrun, *(each.process() for each in (staying, handed_over, obedient, finished))]

    known = {decision.proposal for decision in events(deployment.history, Decision)}
    deployment.history += [decision for decision in group.decisions(clocks) if decision.proposal not in known]
    entered = {proposal: clocks.true_time(at, HOST) for proposal, at in group.entry_times().items()}
    for subject, ended in ((STOPPED, entered[stop]), (HANDED_OVER, entered[second_grant]), (STAYING, math.inf)):
        deployment.history.append(Cover(entered[grants[subject]], ended, subject, grants[subject]))
    deployment.history.append(Cover(entered[hand_over], math.inf, HANDED_OVER, second_grant))


def _start(
    deployment: Deployment,
    member: str,
    name: str,
    subject: str,
    options: Sequence[str] = (),
    settings: dict[str, str | None] | None = None,
) -> WrappedModel:
    model = WrappedModel(deployment[member], name, subject, 1, options, settings=settings)
    if not model.is_running():
        raise SetupError(f"the {name} process did not start")
    return model


def _as_last_renewed(process: Process, deployment: Deployment, clocks: Clocks) -> Process:
    """Waits for a killed wrapper's lease to expire. Nobody saw its end, so only its last renewal counts."""
    installation = deployment[process.member]
    listed: list[dict[str, Any]] = []

    def has_expired() -> bool:
        # Without a server, only a command ends the lease.
        if not installation.machine.has_server:
            installation.run("status")
        leases = [lease for lease in installation.must("leases")["leases"] if lease["subject"] == process.subject]
        listed.extend(leases)
        return not leases

    wait_for("the killed wrapper's lease to expire", has_expired, 3, timeout=120)
    renewals = [clocks.true_time(lease["lost_since"], process.member) for lease in listed if lease["lost_since"]]
    return replace(process, seen=max(renewals, default=process.at))
