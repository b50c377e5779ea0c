"""Sixteen workloads, with what `althing status` has to show after each step. table.py plays them.

They follow one rule: only other work retires work, and time alone does not. Where two situations leave the same
evidence, a row marked "accepted" records which of them Althing assumes.
"""

from dataclasses import dataclass, replace
from enum import Enum

from steps import (
    Act,
    Approve,
    Call,
    Delegate,
    Dies,
    GateRests,
    Pass,
    ProposeAgent,
    ProposeRelease,
    ProposeSwitch,
    PrunedLate,
    Request,
    RevokeToken,
    Run,
    Start,
    Step,
    Stop,
    Wait,
)


class Place(Enum):
    HOST = ""
    ERASABLE = "with --erasable"
    POSTGRES = "on PostgreSQL"
    REPLICA = "on a replica without a server"


class Forecast(Enum):
    NONE = "no warning"
    LISTED = "only spare notices"
    """A special case of `NONE`."""
    WARNING = "a warning"


@dataclass(frozen=True)
class Shown:
    """`None` accepts anything."""

    forecast: Forecast | None
    has_alarm: bool | None


CALM = Shown(Forecast.NONE, has_alarm=False)
LISTED = Shown(Forecast.LISTED, has_alarm=False)
WARNED = Shown(Forecast.WARNING, has_alarm=False)
DOWN = Shown(Forecast.NONE, has_alarm=True)
UP = Shown(None, has_alarm=False)
EITHER = Shown(None, None)
"""For the moment in which a process may or may not have noticed the step."""


@dataclass(frozen=True)
class Row:
    number: int
    workload: str
    steps: list[tuple[Step, Shown]]
    place: Place = Place.HOST

    def __str__(self) -> str:
        return f"{self.number:2}  {self.workload} {self.place.value}".rstrip()


MONTHLY_JOB = Row(5, "A monthly job's v1 expires; v2 never ran", [
    (Approve(1, days=90), CALM), (Wait(days=5), CALM), (Run(1), CALM),
    (Wait(days=30), CALM), (Run(1), CALM), (Approve(2), CALM),
    (Wait(days=30), WARNED), (Run(1), WARNED), (Wait(days=9), WARNED), (Wait(days=15), WARNED),
    (Wait(days=6), CALM), (Run(1, is_refused=True), DOWN), (Wait(days=6), DOWN), (Wait(days=2), CALM),
    (Wait(days=22), CALM), (Run(1, is_refused=True), DOWN),
])

PYTHON_STAYS = Row(7, "Python stays on v1 beside v3; --keep retires it", [
    (Approve(1), CALM), (Call(1), CALM), (Approve(2), CALM), (Approve(3), CALM), (Call(3), CALM),
    (Wait(days=1), CALM), (Call(1), CALM), (Call(3), CALM),
    (ProposeRelease(4, keep=[3, 2]), WARNED), (Pass(), CALM),
    (Call(1, is_refused=True), DOWN), (Call(3), DOWN),
    (Wait(hours=12), DOWN), (Call(1, is_refused=True), DOWN),
    (Wait(hours=25), DOWN), (Call(3), DOWN), (Wait(hours=2), DOWN), (Call(3), CALM),
])

ROWS = [
    Row(1, "A wrapper's only grant expires", [
        (Approve(1, days=90), CALM), (Start(1), CALM), (Wait(days=60), WARNED), (Wait(days=29), WARNED),
        (Wait(days=1, hours=1), EITHER), (Dies(1), DOWN), (Wait(days=40), DOWN),
        (Approve(1), DOWN), (Start(1), CALM),
    ]),
    Row(2, "Monthly releases with three days' overlap", [
        (Approve(1, days=90), CALM), (Start(1), CALM),
        (Wait(days=30), CALM), (Approve(2, days=90), CALM), (Start(2), CALM), (Wait(days=3), CALM), (Stop(1), CALM),
        (Wait(days=17), LISTED),
        (Wait(days=10), LISTED), (Approve(3, days=90), LISTED), (Start(3), LISTED),
        (Wait(days=3), LISTED), (Stop(2), LISTED),
        (Wait(days=26), LISTED), (Wait(days=2), LISTED),
    ]),
    Row(3, "Python follows daily releases with --keep", [
        (Approve(1), CALM), (Call(1), CALM),
        (Wait(days=1), CALM), (ProposeRelease(2, keep=[1]), CALM), (Call(1), CALM), (Pass(), CALM), (Call(2), CALM),
        (Wait(days=1), CALM), (ProposeRelease(3, keep=[2, 1]), CALM), (Pass(), CALM), (Call(3), CALM),
        (Wait(days=1), CALM), (ProposeRelease(4, keep=[3, 2]), CALM), (Pass(), CALM), (Call(4), CALM),
        (Wait(days=1), CALM), (ProposeRelease(5, keep=[4, 3]), CALM), (Pass(), CALM), (Call(5), CALM),
    ]),
    Row(4, "A vote replaces the running version", [
        (Approve(1), CALM), (Start(1), CALM), (ProposeSwitch(2, replaces=1), WARNED), (Wait(days=1), WARNED),
        (Pass(), EITHER), (Dies(1), DOWN), (Wait(hours=1), DOWN), (Start(2), CALM), (Wait(days=1), CALM),
    ]),
    MONTHLY_JOB,
    replace(MONTHLY_JOB, place=Place.REPLICA),
    Row(6, "A rare gate is rolled back; --keep retires it", [
        (Approve(1), CALM), (Approve(2), CALM), (Request(2), CALM), (GateRests(), CALM),
        (Wait(days=20), CALM), (Request(1), CALM), (GateRests(), CALM),
        (Wait(days=10), CALM), (ProposeRelease(3, keep=[2]), WARNED), (Pass(), CALM),
        (Wait(days=10), CALM), (Request(1, is_refused=True), DOWN), (Wait(days=6), DOWN), (Wait(days=2), CALM),
        (Wait(days=12), CALM), (Request(1, is_refused=True), DOWN),
    ]),
    PYTHON_STAYS,
    replace(PYTHON_STAYS, place=Place.ERASABLE),
    replace(PYTHON_STAYS, place=Place.POSTGRES),
    Row(8, "Nightly jobs on v1 and then v3; v1 expires", [
        (Approve(1, days=90), CALM), (Approve(3), CALM), (Wait(days=88, hours=1), CALM),
        (Run(1), WARNED), (Run(3), UP), (Wait(days=1), UP),
        (Run(1), WARNED), (Run(3), WARNED), (Wait(hours=12), WARNED),
        (Wait(hours=12), CALM), (Run(1, is_refused=True), DOWN), (Run(3), DOWN), (Wait(hours=12), DOWN),
        (Wait(hours=12), DOWN), (Run(1, is_refused=True), DOWN), (Run(3), DOWN),
    ]),
    Row(8, "The same jobs, after both have rested", [
        (Approve(1, days=90), CALM), (Run(1), CALM), (Approve(3), CALM), (Run(3), CALM),
        (Wait(days=1), CALM), (Run(1), CALM), (Run(3), CALM),
        (Wait(days=87), UP), (Run(1), WARNED), (Run(3), WARNED),
        (Wait(days=3), CALM), (Run(1, is_refused=True), DOWN), (Run(3), DOWN),
    ]),
    Row(9, "A wrapper loses its grant beside a canary", [
        (Approve(1, days=90), CALM), (Start(1), CALM), (Approve(2), CALM), (Start(2), CALM), (Wait(days=89), WARNED),
        (Wait(days=1, hours=1), EITHER), (Dies(1), DOWN), (Wait(days=7), DOWN), (Wait(days=2), CALM),
    ]),
    Row(9, "A wrapper loses its token beside a canary", [
        (Approve(1), CALM), (Start(1, token_days=60), CALM), (Approve(2), CALM), (Start(2), CALM),
        (Wait(days=59), WARNED), (Wait(days=1, hours=1), EITHER), (Dies(1), EITHER), (RevokeToken(1), EITHER),
        (Wait(hours=1), DOWN), (Wait(days=1), DOWN), (Start(1, token_days=500), CALM),
    ]),
    Row(10, "A Python delegate's parent is replaced", [
        (ProposeAgent("lead", ["tool=balance"]), CALM), (Pass(), CALM),
        (Delegate("helper", "lead", "tool=balance"), CALM), (Act("helper", "tool=balance"), CALM),
        (ProposeAgent("lead", ["tool=balance", "tool=pay"]), WARNED), (Pass(), CALM),
        (Act("helper", "tool=balance", is_refused=True), DOWN), (Wait(days=2), DOWN),
        (Delegate("helper", "lead", "tool=balance"), CALM), (Act("helper", "tool=balance"), CALM),
    ]),
    Row(11, "A Python agent sometimes exceeds a lowered limit", [
        (ProposeAgent("buyer", ["max_amount=100"]), CALM), (Pass(), CALM), (Act("buyer", "amount=80"), CALM),
        (ProposeAgent("buyer", ["max_amount=50"]), WARNED), (Pass(), CALM),
        (Act("buyer", "amount=20"), CALM), (Act("buyer", "amount=80", is_refused=True), CALM),
        (Wait(days=1), CALM), (Act("buyer", "amount=80", is_refused=True), CALM), (Act("buyer", "amount=20"), CALM),
    ]),
    Row(12, "Requests that no grant ever allowed", place=Place.ERASABLE, steps=[
        (Approve(1, days=90), CALM), (Call(1), CALM), (Call(9, is_refused=True), CALM),
        (Wait(days=1), CALM), (Approve(2), CALM), (Call(2), CALM),
        (Wait(days=90), CALM), (Call(2), CALM), (Call(9, is_refused=True), CALM), (Wait(hours=1), CALM),
    ]),
    Row(13, "One test run, and nothing since (accepted)", [
        (Approve(1, days=90), CALM), (Run(1), CALM), (Wait(days=60), WARNED), (Wait(days=29), WARNED),
        (Wait(days=2), CALM),
    ]),
    Row(14, "A monthly job's v1 expires beside v3 (accepted)", [
        (Approve(1, days=90), CALM), (Approve(3), CALM), (Start(3), CALM), (Wait(days=35), CALM), (Run(1), CALM),
        (Wait(days=30), LISTED), (Run(1), UP), (Wait(days=9), LISTED), (Wait(days=15), LISTED),
        (Wait(days=6), CALM), (Run(1, is_refused=True), DOWN), (Wait(hours=25), DOWN), (Wait(hours=2), CALM),
        (Wait(days=29), CALM), (Run(1, is_refused=True), DOWN),
    ]),
    Row(15, "One stray request beside a busy gate (accepted)", [
        (Approve(1, days=90), CALM), (Request(1), CALM), (GateRests(), CALM),
        (Wait(days=1), CALM), (Approve(2), CALM), (Request(2), CALM),
        (Wait(days=88), CALM), (Request(2), CALM), (PrunedLate(), CALM), (Wait(days=3), CALM), (Request(2), CALM),
        (Request(1, is_refused=True), DOWN), (Request(2), DOWN), (Wait(hours=25), DOWN), (Request(2), DOWN),
        (Wait(hours=2), EITHER), (Request(2), CALM),
    ]),
    Row(16, "Blue-green: --keep kills the old wrapper (accepted)", [
        (Approve(1), CALM), (Start(1), CALM), (Wait(days=1), CALM), (Approve(2), CALM), (Start(2), CALM),
        (Wait(days=1), CALM), (ProposeRelease(3, keep=[2]), WARNED), (Pass(), EITHER), (Dies(1), DOWN),
        (Wait(hours=1), DOWN), (Start(3), CALM),
    ]),
]
