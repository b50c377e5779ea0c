"""Reads what each member's copy and status say of its processes."""

import math
import time
from collections.abc import Iterator
from datetime import date, timedelta

import outputs
from audit import copy_for_auditor, group_option
from deployment import Deployment
from facts import Overruns, Report, Row
from history import Event
from installation import Installation
from outputs import Record
from times import Clocks


def whole_report(deployment: Deployment, auditor: Installation) -> str:
    return auditor.text("report", *group_option(deployment), "--since", "2020-01-01", "--out", "-")


def overruns(member: str, status: Record, verify: Record, report: str) -> Iterator[Overruns]:
    now = time.monotonic()
    yield Overruns(now, member, "status", outputs.overruns_of_status(status))
    yield Overruns(now, member, "verify", outputs.overruns_of_verify(verify))
    yield Overruns(now, member, "the report", outputs.overruns_of_report(report))


class ProcessAudit:
    def __init__(self, deployment: Deployment, clocks: Clocks, first_day: date, midnight: float) -> None:
        self._deployment = deployment
        self._clocks = clocks
        self._first_day = first_day
        self._midnight = midnight
        self._group = group_option(deployment)

    def read(self, members: list[str]) -> Iterator[Event]:
        for member in members:
            status = self._deployment[member].run("status").json
            auditor = copy_for_auditor(self._deployment, self._clocks, member)
            whole = whole_report(self._deployment, auditor)
            yield from overruns(member, status, auditor.must("verify", *self._group), whole)
            now = time.monotonic()
            yield Report(now, member, "the whole run", -math.inf, math.inf, outputs.rows_of_report(whole))

            last_day = self._rows_of_day(auditor, self._first_day - timedelta(days=1))
            yield Report(now, member, "the month's last day", self._clocks.jumped_at, self._midnight, last_day)
            first_day = self._rows_of_day(auditor, self._first_day)
            yield Report(now, member, "the next day", self._midnight, math.inf, first_day)

    def read_after_pruning(self, member: str) -> Report:
        self._deployment[member].must("records", "prune", "--before", str(self._first_day))
        rows = self._rows_of_day(copy_for_auditor(self._deployment, self._clocks, member), self._first_day)
        return Report(time.monotonic(), member, "the next day, after pruning", self._midnight, math.inf, rows)

    def _rows_of_day(self, auditor: Installation, day: date) -> tuple[Row, ...]:
        period = ["--since", str(day), "--until", str(day)]
        return outputs.rows_of_report(auditor.text("report", *self._group, *period, "--out", "-"))
