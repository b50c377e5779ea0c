"""Every exception to the promise. A violation that none of them covers fails the run.

docs/reference/promise.md has the same table, and a test compares the two.
"""

from collections.abc import Callable
from dataclasses import dataclass

from layout import HOST
from oracle import Violation
from reach import Reach

from plan import HOUR, STALLS, Fault, Plan


@dataclass(frozen=True)
class Exemption:
    rule: int
    text: str
    reason: str
    kind: str
    """The kind of violation that it can cover."""
    applies: Callable[[Plan, Violation], bool]


def _anywhere(plan: Plan, violation: Violation) -> bool:
    return True


def _has_no_server(plan: Plan, violation: Violation) -> bool:
    return any(machine.name == violation.machine and not machine.has_server for machine in plan.machines)


def _uses_database(plan: Plan, violation: Violation) -> bool:
    return any(machine.member == violation.member and machine.store == "database" for machine in plan.machines)


def _is_all_on_database(plan: Plan, violation: Violation) -> bool:
    return all(plan.machine(member).store == "database" for member in plan.members)


def _has_distant_clock(plan: Plan, violation: Violation) -> bool:
    shifts = [fault for fault in plan.faults if fault.kind == "shift-clock" and fault.target in (HOST, *plan.signers)]
    return any(abs(shift.amount) > 2 * HOUR for shift in shifts)


def _loses_host_after_the_stop(plan: Plan, violation: Violation) -> bool:
    return Fault("kill-server", HOST, "after") in plan.faults


def _splits_the_votes(plan: Plan, violation: Violation) -> bool:
    return not Reach(plan).signers_can_meet()


def _writes_to_stalled_disk(plan: Plan, violation: Violation) -> bool:
    is_embedded = violation.entrance is not None and violation.entrance.kind == "embedded"
    return not is_embedded and any(fault.kind in STALLS and fault.target == violation.machine for fault in plan.faults)


def _was_restored_later(plan: Plan, violation: Violation) -> bool:
    restores = [fault for fault in plan.faults if fault.kind == "restore" and _finishes_late(plan, fault)]
    return any(plan.machine(fault.target).member == violation.member for fault in restores)


def _finishes_late(plan: Plan, restore: Fault) -> bool:
    """A restored host waits for every member's replica, and one without a server may first call with the stop."""
    waits = restore.target == HOST and not all(plan.machine(member).has_server for member in plan.members)
    return restore.moment == "after" or waits


EXCEPTIONS = (
    Exemption(
        1,
        "A stop may not be acknowledged while the clock of a signer or of the host is more than two hours off.",
        "Peers refuse a signed request with such a date, so that nobody can replay an old request.",
        "not acknowledged although the signers could meet",
        _has_distant_clock,
    ),
    Exemption(
        1,
        "While the host is down, `althing stop` exits with 3 if the stop was in the ledger before the command began.",
        "Without the host, the command can't tell whether the group has lifted that stop since.",
        "not acknowledged to a late member",
        _loses_host_after_the_stop,
    ),
    Exemption(
        3,
        "An entrance that reaches the host or the database does not warn of a stop that has not arrived there."
        " After an election, machines on the former host's database allow without a warning until it is"
        " [closed](postgresql.md#after-another-member-becomes-the-host).",
        "The host can't know what members have signed while they could not reach it.",
        "unaware without a warning",
        _anywhere,
    ),
    Exemption(
        4,
        "Identical stops that [add up](../internals/stops.md#identical-stops-add-up) deny, but enter the ledger only"
        " once one has enough approvals by itself. Until then, `althing stop` exits with 3, and members on 0.1.12 still"
        " allow.",
        "The ledger counts each vote separately.",
        "recorded only after a further command",
        _splits_the_votes,
    ),
    Exemption(
        4,
        "A member with a machine on PostgreSQL never confirms.",
        "Any machine with the database's URL may run that member's models, and no list of those machines exists.",
        "never confirmed",
        _uses_database,
    ),
    Exemption(
        4,
        "If all members are on PostgreSQL, they have to"
        " [sign a receipt by hand](receipts.md#in-a-group-without-servers).",
        "Only replicas send the host their signatures, and such members have no replica.",
        "no receipt",
        _is_all_on_database,
    ),
    Exemption(
        4,
        "A member whose restore from a backup finishes after the stop may never confirm that stop.",
        "The restored machine can't vouch for what ran on the lost one.",
        "never confirmed",
        _was_restored_later,
    ),
    Exemption(
        4,
        "A machine without a server may have to run `althing status` before the receipt is complete.",
        "Once its wrappers have exited, no process is left there to sign.",
        "needs a command",
        _has_no_server,
    ),
    Exemption(
        4,
        "If a stop could not be sent, a signer without a server sends it again only with its next command."
        " The command does not exit with 0 in that case.",
        "No process is left there to send it.",
        "delivered only by a command",
        _has_no_server,
    ),
    Exemption(
        7,
        "A command, or a call through `althing mcp` or Python, can hang while its own machine's disk is stalled.",
        "It has to store entries or a record. It gives no answer meanwhile.",
        "hangs",
        _writes_to_stalled_disk,
    ),
)


def exception_for(plan: Plan, violation: Violation) -> Exemption | None:
    for exception in EXCEPTIONS:
        if (exception.rule, exception.kind) == (violation.rule, violation.kind) and exception.applies(plan, violation):
            return exception
    return None
