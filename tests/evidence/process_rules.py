"""What rules 1, 2 and 4 say of the processes under `althing run`, as a pure function of a history."""

import math
from collections.abc import Iterator

from facts import Cover, Decision, LateStarts, Overruns, Process, Report, StatedLoss
from history import History, events
from violation import LIMIT, MARGIN, Violation


def judge(history: History) -> Iterator[Violation]:
    processes = events(history, Process)
    decisions = events(history, Decision)
    covers = events(history, Cover)
    losses = events(history, StatedLoss)

    for report in events(history, Report):
        own = [process for process in processes if process.member == report.member and process.at < report.at]
        for subject in sorted({each.subject for each in own} | {row.subject for row in report.rows}):
            yield from _misreport(report, subject, [each for each in own if each.subject == subject], covers, losses)

    for overruns in events(history, Overruns):
        own = [process for process in processes if process.member == overruns.member and process.at < overruns.at]
        for subject in sorted({each.subject for each in own} | {each.subject for each in overruns.found}):
            of_subject = [each for each in own if each.subject == subject]
            yield from _false_overrun(overruns, subject, of_subject, decisions)
            # The other processes are from before the clocks' jump, and may be too old for a status.
            if any(cover.subject == subject for cover in covers):
                yield from _missed_overrun(overruns, subject, of_subject, decisions)

    for starts in events(history, LateStarts):
        yield from _false_late_starts(starts, processes, decisions)


def _has_lived(process: Process, since: float, until: float) -> bool:
    """Whether it was seen between these times, by any clock."""
    since += MARGIN
    until -= MARGIN
    return process.began is not None and max(process.began, since) <= min(process.seen, until)


def _may_be_lost(process: Process, losses: list[StatedLoss]) -> bool:
    own = [loss for loss in losses if loss.member == process.member]
    return any(process.at <= loss.ended and process.over_by >= loss.at for loss in own)


def _misreport(
    report: Report, subject: str, processes: list[Process], covers: list[Cover], losses: list[StatedLoss]
) -> Iterator[Violation]:
    """Rule 4."""
    certain = [each for each in processes if _has_lived(each, report.since, report.until)]
    certain = [each for each in certain if not _may_be_lost(each, losses)]
    possible = [
        each for each in processes if each.at <= report.until + MARGIN and each.over_by >= report.since - MARGIN
    ]
    rows = [row for row in report.rows if row.subject == subject]
    ran = sum(row.ran for row in rows)
    where = f"{subject} at {report.member} on {report.title}"
    if ran < len(certain):
        yield Violation(4, "a report misses a process", "run", f"{where}: {ran} of {len(certain)}")
    if ran > len(possible):
        yield Violation(4, "a report has too many processes", "run", f"{where}: {ran} of {len(possible)}")

    named = {grant for row in rows for grant in row.grants}
    for cover in covers:
        if cover.subject != subject or cover.grant in named:
            continue
        if any(_has_lived(each, max(report.since, cover.at), min(report.until, cover.ended)) for each in certain):
            yield Violation(4, "a report misses a process's grant", "run", f"{where}: {cover.grant[:8]}")


def _delays(process: Process, since: float, until: float, decisions: list[Decision]) -> list[float]:
    """For each stop of the process's version between these times, for how long after the stop it ran."""
    delays = []
    was_allowed = False
    stopped_at = math.inf
    for decision in decisions:
        if decision.subject != process.subject:
            continue
        is_allowed = decision.version == process.version
        if was_allowed and not is_allowed:
            stopped_at = decision.at
        elif is_allowed and not was_allowed:
            if since <= decision.at:
                delays.append(min(until, decision.at) - stopped_at)
            stopped_at = math.inf
        was_allowed = is_allowed
    delays.append(until - stopped_at)
    return [delay for delay in delays if delay > 0]


def _false_overrun(
    overruns: Overruns, subject: str, processes: list[Process], decisions: list[Decision]
) -> Iterator[Violation]:
    """Rule 1."""
    possible = []
    for process in processes:
        delays = _delays(process, process.at - MARGIN, min(process.over_by, overruns.at), decisions)
        possible += [delay for delay in delays if delay > LIMIT - MARGIN]

    found = [each for each in overruns.found if each.subject == subject]
    where = f"{subject} in {overruns.output} of {overruns.member}"
    if sum(each.processes for each in found) > len(possible):
        yield Violation(1, "a process is falsely a finding", "run", f"{where}: {found}, of {possible}")
    elif any(each.delay > max(possible) + MARGIN for each in found):
        yield Violation(1, "an overrun's delay is too long", "run", f"{where}: {found}, of {possible}")


def _false_late_starts(starts: LateStarts, processes: list[Process], decisions: list[Decision]) -> Iterator[Violation]:
    """Rule 1."""
    (stop,) = (decision for decision in decisions if decision.proposal == starts.proposal)
    own = [each for each in processes if each.member == starts.member and each.subject == stop.subject]
    possible = sum(each.began is not None and each.began > stop.at - MARGIN for each in own)
    if starts.count > possible:
        yield Violation(1, "a start is falsely after a stop", "run", f"{starts.count} at {starts.member}")


def _missed_overrun(
    overruns: Overruns, subject: str, processes: list[Process], decisions: list[Decision]
) -> Iterator[Violation]:
    """Rule 2."""
    delays = [0.0]
    for process in processes:
        if process.began is not None:
            delays += _delays(process, process.began + MARGIN, process.seen, decisions)
    longest = max(delays)
    if longest <= LIMIT + MARGIN:
        return

    stated = [each.delay for each in overruns.found if each.subject == subject]
    where = f"{subject} in {overruns.output} of {overruns.member}"
    if not stated:
        yield Violation(2, "an overrun is no finding", "run", f"{where}: {longest:.1f} s")
    elif max(stated) < longest - MARGIN:
        yield Violation(2, "an overrun's delay is too short", "run", f"{where}: {max(stated):.1f} of {longest:.1f} s")
