"""The five rules of the records in docs/reference/promise.md, as a pure function of a history."""

from collections.abc import Iterator

import confirmation_rules
import process_rules
from facts import Call, Count, Decision, LocalDenial, Shown, StatedLoss
from history import History, events
from violation import MARGIN, Violation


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
            found += _false_content(call, record)
        found += _miscount(call, own, losses)
        if call.ending == "time-limit" and call.began is not None:
            found.append(Violation(4, "a caller's time limit is swallowed", call.entrance, call.id))
    for strays in records.values():
        for record in strays:
            found.append(Violation(4, "a record of no call", "", f"record {record.number} of {record.member}"))

    found += confirmation_rules.judge(history)
    found += process_rules.judge(history)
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


def _false_content(call: Call, record: Shown) -> Iterator[Violation]:
    """Rule 4."""
    if call.content is not None and record.content != call.content:
        detail = f"{call.id} had {call.content}, and its record has {record.content}"
        yield Violation(4, "a record misstates its call", call.entrance, detail)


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
