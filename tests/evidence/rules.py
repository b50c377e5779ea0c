"""The five rules of the records in docs/reference/promise.md, as a pure function of a history."""

import math
from collections.abc import Iterator
from dataclasses import dataclass

from facts import Call, Confirmation, Count, Decision, LocalDenial, Shown, StatedLoss
from history import History, events

MARGIN = 1
"""Seconds around a decision in which either verdict passes, because each machine has only its own clock."""

SKEW = 0.3
"""Seconds by which a machine's clock may be off."""

QUICK = 0.25
"""A Python call that is over within these seconds takes no lease, so a confirmation knows only when it began."""


@dataclass(frozen=True)
class Violation:
    rule: int
    kind: str
    entrance: str
    """Empty if it concerns no single call."""
    detail: str

    def __str__(self) -> str:
        return f"rule {self.rule}, {self.kind}: {self.detail}"


def judge(history: History) -> list[Violation]:
    calls = events(history, Call)
    decisions = events(history, Decision)
    shown = events(history, Shown)
    records: dict[tuple[str, str | None], list[Shown]] = {}
    for record in shown:
        records.setdefault((record.member, record.call), []).append(record)

    denials = events(history, LocalDenial)
    losses = events(history, StatedLoss)
    found: list[Violation] = []
    for call in calls:
        own = records.pop((call.member, call.id), [])
        for record in own:
            found += _false_accusation(call, record, decisions, denials)
            found += _false_alibi(call, record, decisions)
        found += _miscount(call, own, losses)
    for strays in records.values():
        for record in strays:
            found.append(Violation(4, "a record of no call", "", f"record {record.number} of {record.member}"))

    for confirmation in events(history, Confirmation):
        found += _early_end(confirmation, calls, decisions)
    found += _disagreements(events(history, Count))
    return sorted(found, key=lambda violation: violation.rule)


def _versions_around(call: Call, began: float, decisions: list[Decision]) -> set[int | None]:
    """Whatever the group allowed at some moment near the call's start."""
    in_force: int | None = None
    later: set[int | None] = set()
    for decision in decisions:
        if decision.subject != call.subject:
            continue
        if decision.at < call.at - MARGIN:
            in_force = decision.version
        elif decision.at <= began + MARGIN:
            later.add(decision.version)
    return later | {in_force}


def _false_accusation(
    call: Call, record: Shown, decisions: list[Decision], denials: list[LocalDenial]
) -> Iterator[Violation]:
    """Rule 1."""
    if record.assessment != "not_allowed" or call.began is None:
        return
    if call.told == "yes":
        yield Violation(1, "a yes is shown as a violation", call.entrance, call.id)
        return

    if _versions_around(call, call.began, decisions) != {call.version}:
        return
    for denial in denials:
        if denial.member == call.member and denial.at <= call.began + MARGIN and denial.ended >= call.at - MARGIN:
            return
    yield Violation(1, "an allowed call is shown as a violation", call.entrance, call.id)


def _false_alibi(call: Call, record: Shown, decisions: list[Decision]) -> Iterator[Violation]:
    """Rule 2. A version that has yet to be approved is treated like one that is stopped."""
    if record.assessment != "allowed" or call.began is None:
        return
    if call.version not in _versions_around(call, call.began, decisions):
        yield Violation(2, "a stopped call is shown as allowed", call.entrance, call.id)


def _early_end(confirmation: Confirmation, calls: list[Call], decisions: list[Decision]) -> Iterator[Violation]:
    """Rule 3."""
    stop = next(decision for decision in decisions if decision.proposal == confirmation.proposal)
    allowed_again = math.inf
    for decision in decisions:
        if decision.subject == stop.subject and decision.version is not None and decision.at > stop.at:
            allowed_again = min(allowed_again, decision.at)

    for call in calls:
        if not call.is_watched or call.member != confirmation.member or call.subject != stop.subject:
            continue
        if call.began is None or call.ended is None or call.began >= allowed_again - MARGIN:
            continue
        end = call.at if call.ended - call.began < QUICK else call.ended
        if end > stop.at + MARGIN and end > confirmation.at + SKEW:
            detail = f"{call.id} ran {end - confirmation.at:.1f} s past the end stated for {stop.proposal[:8]}"
            yield Violation(3, "a confirmation states too early an end", call.entrance, detail)


def _miscount(call: Call, records: list[Shown], losses: list[StatedLoss]) -> Iterator[Violation]:
    """Rule 4. An entrance that records before it acts can leave one record of a call that then failed to run."""
    if len(records) > 1:
        yield Violation(4, "a call appears more than once", call.entrance, call.id)
    if records and call.began is None and call.told == "no":
        yield Violation(4, "a refused call appears", call.entrance, call.id)
    if records or call.began is None:
        return

    for loss in losses:
        if loss.member == call.member and call.at <= loss.ended and call.stored_by >= loss.at:
            return
    yield Violation(4, "a call is missing", call.entrance, call.id)


def _disagreements(counts: list[Count]) -> Iterator[Violation]:
    """Rule 5."""
    figures: dict[tuple[str, str], list[Count]] = {}
    for count in counts:
        figures.setdefault((count.member, count.name), []).append(count)

    for (member, name), given in figures.items():
        if len({count.value for count in given}) > 1:
            values = ", ".join(f"{count.output} {count.value}" for count in given)
            yield Violation(5, "the outputs disagree", "", f"{name} at {member}: {values}")
