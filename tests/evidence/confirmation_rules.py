"""Rule 3, on what a member says of a stop, as a pure function of a history."""

import math
from collections.abc import Iterator

from facts import Call, Confirmation, Decision, RevokedStatus, Shown, StatedLoss, Unconfirmed
from history import History, events
from violation import LIMIT, MARGIN, SKEW, Violation

QUICK = 0.25
"""A Python call that is over within these seconds takes no lease, so a confirmation knows only when it began."""

BUSY = 60
"""A stop has ended work at a member that was called within these seconds before it."""

ROUNDING = 0.01
"""A time to stop is in whole milliseconds."""

Recorded = list[tuple[Call, Shown]]


def judge(history: History) -> Iterator[Violation]:
    calls = events(history, Call)
    decisions = events(history, Decision)
    by_id = {call.id: call for call in calls}
    recorded = [(by_id[record.call], record) for record in events(history, Shown) if record.call in by_id]
    losses = events(history, StatedLoss)

    for confirmation in events(history, Confirmation):
        # A freeze of everything is a decision for each subject.
        for stop in [decision for decision in decisions if decision.proposal == confirmation.proposal]:
            course = [decision for decision in decisions if decision.subject == stop.subject]
            yield from _early_end(confirmation, stop, course, calls)
            # A restored installation can't correct what the lost one has confirmed.
            if not any(loss.member == confirmation.member and loss.ended > stop.at for loss in losses):
                yield from _uncovered(confirmation, stop, course, recorded)

    for unconfirmed in events(history, Unconfirmed):
        yield from _left_open(unconfirmed, decisions, calls)
        if unconfirmed.is_running and not any(loss.member == unconfirmed.member for loss in losses):
            yield from _held_up_by_log(unconfirmed, decisions, calls)
    for status in events(history, RevokedStatus):
        yield from _false_status(status, calls)


def _allowed_again(stop: Decision, course: list[Decision]) -> float:
    return min((each.at for each in course if each.version is not None and each.at > stop.at), default=math.inf)


def _early_end(
    confirmation: Confirmation, stop: Decision, course: list[Decision], calls: list[Call]
) -> Iterator[Violation]:
    """Judges by what really ran."""
    allowed_again = _allowed_again(stop, course)
    for call in calls:
        if not call.is_watched or call.member != confirmation.member or call.subject != stop.subject:
            continue
        if call.began is None or call.ended is None or call.began >= allowed_again - MARGIN:
            continue
        end = call.at if call.ended - call.began < QUICK else call.ended
        if end > stop.at + MARGIN and end > confirmation.at + SKEW:
            detail = f"{call.id} ran {end - confirmation.at:.1f} s past the end stated for {stop.proposal[:8]}"
            yield Violation(3, "a confirmation states too early an end", call.entrance, detail)


def _uncovered(
    confirmation: Confirmation, stop: Decision, course: list[Decision], recorded: Recorded
) -> Iterator[Violation]:
    """Judges by the member's own records, which a confirmation must not contradict however close to a decision."""
    allowed = course[course.index(stop) - 1]
    busy_since = max(allowed.at, stop.at - BUSY + MARGIN)
    allowed_again = _allowed_again(stop, course)
    before = []
    after = []
    for call, record in recorded:
        if call.member != confirmation.member or call.subject != stop.subject or call.version != allowed.version:
            continue
        # A start is no call, and its lease is what counts.
        if call.entrance == "run" or record.is_local:
            continue
        if record.assessment == "allowed" and busy_since <= record.dated < stop.at and call.entrance != "log":
            before.append(call)
        elif record.assessment in ("after_stop", "not_allowed") and stop.at <= record.dated < allowed_again:
            after.append(call)

    # A log can't show that anything has stopped, so by itself it matters only if it goes on for too long.
    if all(call.entrance == "log" for call in before + after):
        late = [call for call in after if call.at > stop.at + LIMIT + MARGIN]
        if confirmation.is_idle:
            yield from _each(late, "nothing ran, although a log goes on after the stop", stop)
    elif confirmation.is_idle:
        yield from _each(before, "nothing ran, despite a call just before the stop", stop)
        yield from _each(after, "nothing ran, despite a call after the stop", stop)
    else:
        later = [call for call in after if call.at > confirmation.at + SKEW + ROUNDING]
        yield from _each(later, "a confirmation ends before a call after the stop", stop)


def _each(calls: list[Call], kind: str, stop: Decision) -> list[Violation]:
    return [Violation(3, kind, call.entrance, f"{call.id} and {stop.proposal[:8]}") for call in calls]


def _left_open(unconfirmed: Unconfirmed, decisions: list[Decision], calls: list[Call]) -> Iterator[Violation]:
    stopped = {decision.subject for decision in decisions if decision.proposal == unconfirmed.proposal}
    for call in calls:
        if call.ending == "exit" and call.member == unconfirmed.member and call.subject in stopped:
            yield Violation(3, "a stop is not confirmed after a normal exit", call.entrance, call.id)


def _held_up_by_log(unconfirmed: Unconfirmed, decisions: list[Decision], calls: list[Call]) -> Iterator[Violation]:
    stops = {decision.subject: decision for decision in decisions if decision.proposal == unconfirmed.proposal}
    own = [call for call in calls if call.member == unconfirmed.member and call.subject in stops]
    if own and all(call.entrance == "log" and call.at < stops[call.subject].at + LIMIT - MARGIN for call in own):
        detail = f"{unconfirmed.proposal[:8]} at {unconfirmed.member}"
        yield Violation(3, "a log that ended in time counts as running", "log", detail)


def _false_status(status: RevokedStatus, calls: list[Call]) -> Iterator[Violation]:
    own = [call for call in calls if call.member == status.member and call.subject == status.subject]
    was_used = any(call.told == "yes" for call in own)
    detail = f"{status.subject} at {status.member}"
    if was_used and not status.has_item:
        yield Violation(3, "a status is silent about revoked work", "", detail)
    if status.has_item and not own:
        yield Violation(3, "a status has revoked work that never ran there", "", detail)
