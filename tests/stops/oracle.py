"""Judges a history by the seven rules of docs/reference/promise.md. It is a pure function of the plan and the history.

The bounds are generous, so that a loaded machine causes no false alarm. Only a seed that fails has to wait for them.
"""

import math
from collections.abc import Iterator
from dataclasses import dataclass, replace

from history import Answer, Command, Evidence, Healing, History, Injected, Life, Nudged, Signed, SignedLate, events
from layout import HOST
from reach import Reach

from plan import FRESHNESS_LIMIT, STALLS, Entrance, Plan

SPREAD = 25
"""Seconds for a stop to reach an entrance. Another process may first have to notice that the follower has failed."""

STALL = 20
"""Seconds for which a process waits for a write, before it stops answering from what it knew."""

NOTICE = 75
"""Seconds for an entrance to notice that it is cut off. A replica notices a silent cut after about 50."""

GLANCE = 2
"""Seconds for which an entrance is watched if it is healthy but has no way to hear. It has no timeout to wait for."""

SLACK = 6
"""Seconds by which a process may overrun one of its own limits."""

SETTLE = 90
"""Seconds for everything to settle after the faults. A wrapper may wait a minute between its attempts to sync."""

BACKLOG = 6
"""Further seconds for each other stop from the outage. No receipt can be made while those enter the ledger."""

HANG = 45
"""Seconds after which a command counts as hung."""

LOST = "lost in an outage"
RUNS_ON = "runs on after the last command"
UNRECORDED = "not in the ledger after the last command"


@dataclass(frozen=True)
class Violation:
    rule: int
    kind: str
    machine: str | None = None
    entrance: Entrance | None = None
    member: str | None = None

    def __str__(self) -> str:
        place = self.entrance or self.machine or self.member
        return f"rule {self.rule}, {self.kind}{f' at {place}' if place else ''}"


@dataclass(frozen=True)
class Duty:
    """From its deadline until the faults are healed, an entrance must not say yes, or not without a warning."""

    violation: Violation
    deadline: float
    accepts_warning: bool = False

    def is_met_by(self, answer: Answer) -> bool:
        return answer.verdict != "yes" or (self.accepts_warning and answer.warns)


def judge(plan: Plan, history: History) -> list[Violation]:
    rules = (
        _gets_through,
        _duties_are_met,
        _no_is_final,
        _kept_vote_arrives,
        _last_command_is_enough,
        _settles,
        _evidence_is_true,
        _ended_models_count,
        _others_run,
        _nothing_hangs,
    )
    violations = dict.fromkeys(violation for rule in rules for violation in rule(plan, history))
    return sorted(violations, key=lambda violation: violation.rule)


def acknowledgement(history: History) -> Signed | None:
    return next((signed for signed in events(history, Signed) if signed.is_acknowledged), None)


def _last_command(history: History) -> Signed | None:
    return next((signed for signed in events(history, Signed) if signed.is_last_command), None)


def _healed_at(history: History) -> float:
    return min((healing.at for healing in events(history, Healing)), default=math.inf)


def _answers(history: History, entrance: Entrance) -> list[Answer]:
    return [answer for answer in events(history, Answer) if answer.entrance == entrance]


def _gets_through(plan: Plan, history: History) -> Iterator[Violation]:
    acknowledged = acknowledgement(history)
    if acknowledged is None:
        yield Violation(1, "never acknowledged")
    elif acknowledged.at > _healed_at(history) and Reach(plan).signers_can_meet():
        yield Violation(1, "not acknowledged although the signers could meet")

    for signed in events(history, Signed):
        if not signed.is_acknowledged and not signed.names_obstacle:
            yield Violation(1, "fails without a reason", signed.machine)

    for late in events(history, SignedLate):
        if not late.is_acknowledged:
            yield Violation(1, "not acknowledged to a late member", late.machine)


def duties(plan: Plan, history: History, entrance: Entrance) -> list[Duty]:
    """What rules 2 and 3 ask of an entrance while the faults last."""
    reach = Reach(plan)
    acknowledged = acknowledgement(history)
    if acknowledged and acknowledged.at > _healed_at(history):
        acknowledged = None

    def duty(rule: int, kind: str, deadline: float, accepts_warning: bool = False) -> Duty:
        return Duty(Violation(rule, kind, entrance.machine, entrance), deadline, accepts_warning)

    # A wrapper that gets no decision lets its model run for the tolerance, and any model has its grace period.
    tolerance, grace = (plan.tolerance(entrance.machine), plan.grace) if entrance.kind == "run" else (0, 0)
    if acknowledged and reach.can_hear(entrance, acknowledged.machine):
        stall = STALL if reach.suffers(entrance.server or entrance.machine, *STALLS) else 0
        return [duty(2, "yes after the stop", acknowledged.at + SPREAD + stall + tolerance + grace)]

    found = []
    since = max((event.at for event in events(history, Injected) if event.fault.moment != "after"), default=0)
    decider = reach.decider(entrance)
    # A wrapper's yes only means that its model still runs. Every other yes lets a call start.
    if entrance.kind != "run" and _has_lost_its_server(plan, entrance):
        return [duty(3, "call starts without a yes", since)]
    if decider is None or not reach.reaches_writer(decider):
        found.append(duty(3, "cut off without a warning", since + NOTICE, accepts_warning=True))
    elif acknowledged:
        found.append(duty(3, "unaware without a warning", acknowledged.at + GLANCE, accepts_warning=True))

    if plan.is_limited(entrance.machine) and (decider is None or not reach.is_fresh(decider)):
        found.append(duty(3, f"yes past the {plan.limit}'s limit", since + FRESHNESS_LIMIT + SLACK + grace))
    return found


def _has_lost_its_server(plan: Plan, entrance: Entrance) -> bool:
    """Whether that is certain once the stop is signed. Some faults come later, or wait for a reply that never comes."""
    struck = tuple(fault for fault in plan.faults if fault.moment != "after" and not fault.reply)
    return Reach(replace(plan, faults=struck)).decider(entrance) is None


def _duties_are_met(plan: Plan, history: History) -> Iterator[Violation]:
    healed_at = _healed_at(history)
    for entrance in plan.entrances:
        for duty in duties(plan, history, entrance):
            due = [answer for answer in _answers(history, entrance) if duty.deadline <= answer.at < healed_at]
            if not all(duty.is_met_by(answer) for answer in due):
                yield duty.violation


def _no_is_final(plan: Plan, history: History) -> Iterator[Violation]:
    # Before anyone has signed, a replica may merely not have heard of the grant yet.
    first_signature = min((signed.at for signed in events(history, Signed)), default=math.inf)
    denials = [answer for answer in events(history, Answer) if answer.verdict == "no" and answer.at > first_signature]

    for denial in denials:
        entrance = denial.entrance
        if any(answer.verdict == "yes" and answer.at > denial.ended for answer in _answers(history, entrance)):
            yield Violation(2, "yes after a no", entrance.machine, entrance)
        # Such a node has a cache of its own, so the machine's wrappers don't know what it knows.
        if entrance.kind == "embedded" and plan.machine(entrance.machine).store == "database":
            continue
        for life in events(history, Life):
            if not life.is_bystander and life.machine == entrance.machine and life.at > denial.ended + SLACK:
                yield Violation(2, "model started after a no", life.machine)


def denies(answer: Answer) -> bool:
    """A wrapper that is waiting, or has ended for another reason, can't show a denial other than by not saying yes."""
    return answer.verdict == "no" or (answer.verdict != "yes" and answer.entrance.kind in ("run", "mcp"))


def _kept_vote_arrives(plan: Plan, history: History) -> Iterator[Violation]:
    """A node goes on running, so nobody should have to sign again after an outage."""
    if not Reach(plan).node_keeps_deciding_vote():
        return
    healed_at = _healed_at(history)
    repeated_at = min((signed.at for signed in events(history, Signed) if signed.at > healed_at), default=math.inf)
    if not any(shown.is_recorded and shown.at < repeated_at for shown in events(history, Evidence)):
        yield Violation(4, LOST, plan.signers[-1])


def delivery_deadline(plan: Plan, history: History) -> float | None:
    """By when the stop has to take effect without another command, if its deciding member has left."""
    success = _last_command(history)
    # A restored host may have lost the stop, and waits to hear from members who have no server.
    if success is None or Reach(plan).suffers(HOST, "restore"):
        return None
    return max(success.at, _healed_at(history)) + SETTLE


def undelivered(plan: Plan, history: History) -> Iterator[Violation]:
    """What the history has yet to show of such a stop: its entry, and a denial on each machine with a server."""
    if not any(shown.is_recorded for shown in events(history, Evidence)):
        yield Violation(4, UNRECORDED)

    since_healing = [event for event in history if event.at >= _healed_at(history)]
    for entrance in plan.entrances:
        if plan.machine(entrance.machine).has_server and not any(map(denies, _answers(since_healing, entrance))):
            yield Violation(4, RUNS_ON, entrance.machine, entrance)


def _last_command_is_enough(plan: Plan, history: History) -> Iterator[Violation]:
    """A member whose command has finished walks away, so whatever follows a nudge comes too late."""
    deadline = delivery_deadline(plan, history)
    if deadline is None:
        return
    end = min([deadline, *(nudged.at for nudged in events(history, Nudged))])
    yield from undelivered(plan, [event for event in history if event.at < end])


def _settles(plan: Plan, history: History) -> Iterator[Violation]:
    if acknowledgement(history) is None:
        return
    healed_at = _healed_at(history)
    since_healing = [event for event in history if event.at >= healed_at]

    for entrance in plan.entrances:
        answers = _answers(since_healing, entrance)
        if not answers or not denies(answers[-1]):
            yield Violation(4, "does not deny in the end", entrance.machine, entrance)

    evidence = [shown for shown in events(since_healing, Evidence) if shown.source != "edited receipt"]
    for nudged in events(since_healing, Nudged):
        was_recorded = any(shown.is_recorded for shown in evidence if shown.at <= nudged.at)
        is_delivery = not was_recorded and nudged.machine in plan.signers and not _last_command(history)
        yield Violation(4, "delivered only by a command" if is_delivery else "needs a command", nudged.machine)

    recorded = [shown for shown in evidence if shown.is_recorded]
    receipts = [shown for shown in evidence if shown.source == "receipt"]
    if not recorded:
        yield Violation(4, "never enters the ledger")
        return

    missing = [member for member in plan.members if member not in (receipts or recorded)[-1].stopped]
    yield from (Violation(4, "never confirmed", member=member) for member in missing)
    if not receipts:
        yield Violation(4, "no receipt")
    elif not receipts[-1].is_complete and not missing:
        yield Violation(4, "incomplete receipt")


def _evidence_is_true(plan: Plan, history: History) -> Iterator[Violation]:
    models = [life for life in events(history, Life) if not life.is_bystander]
    for shown in events(history, Evidence):
        for life in models:
            member = plan.machine(life.machine).member
            if life.ended > shown.at and (shown.is_complete or member in shown.stopped):
                yield Violation(5, f"false {shown.source}", life.machine, member=member)


def _ended_models_count(plan: Plan, history: History) -> Iterator[Violation]:
    """If only clocks are at fault, it was the stop that ended each model, so no receipt may say that none ran."""
    if plan.limit or not plan.faults or not all(fault.is_of_clock for fault in plan.faults):
        return
    busy = {plan.machine(life.machine).member for life in events(history, Life) if not life.is_bystander}
    for shown in events(history, Evidence):
        if shown.source == "receipt":
            yield from (Violation(5, "receipt omits a model", member=member) for member in sorted(busy & shown.idle))


def _others_run(plan: Plan, history: History) -> Iterator[Violation]:
    lives = [life for life in events(history, Life) if life.is_bystander]
    if not any(life.survived for life in lives) and not _bystander_may_end(plan):
        yield Violation(6, "another model ended", plan.watched)


def _bystander_may_end(plan: Plan) -> bool:
    """Whether its own wrapper, server, database or disk has failed, or its operator wants it to end when cut off."""
    if "freeze-everything" in plan.words:
        return True
    reach = Reach(plan)
    machine = plan.machine(plan.watched)
    pauses = ("pause-holding-claim", "pause-holding-replica-lock", "pause-holding-cache-lock")
    if reach.suffers(machine.name, "kill-by-name", "restore", *pauses):
        return True

    decider = reach.decider(Entrance("run", machine.name, machine.upstream if machine.store == "none" else None))
    if decider is None or reach.lacks_database(decider) or reach.lacks_disk(decider):
        return True

    # No tolerance bridges an outage that outlasts the limit, even one that ends by itself.
    outages = ("restart-server", "restart-database", "fail-killed-database-over", "fail-frozen-database-over")
    is_interrupted = any(fault.kind in (*outages, "fail-host-over", "crash-at-denial") for fault in plan.faults)
    # A wrapper that can't log in stays fresh only while another process follows for it.
    mistakes = ("wrapper-without-keys", "wrapper-without-ca-file", "retire-and-start-without-keys")
    is_locked_out = reach.suffers(machine.name, *mistakes) and not machine.has_server
    return plan.limit == "operator" and (is_interrupted or is_locked_out or not reach.is_fresh(decider))


def _nothing_hangs(plan: Plan, history: History) -> Iterator[Violation]:
    for command in events(history, Command):
        if command.code is None:
            yield Violation(7, "hangs", command.machine)
    for answer in events(history, Answer):
        # The gate and /v1/check are left out, because a paused server can't answer: their clients set the timeout.
        if answer.entrance.kind in ("mcp", "python", "embedded") and answer.ended - answer.at >= HANG:
            yield Violation(7, "hangs", answer.entrance.machine, answer.entrance)
