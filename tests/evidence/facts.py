"""What really happened in a seed, and what the auditor was shown. Times are `time.monotonic()`, with skews removed."""

import math
from dataclasses import dataclass
from typing import Literal

from history import Event

Assessment = Literal["allowed", "after_stop", "not_allowed", "unjudged", "retracted"]

Told = Literal["yes", "no", "nothing"]
"""`nothing` also stands for an answer that the workload can't see, or could tell from another only by its wording."""

Ending = Literal["usual", "stream-timeout", "async-stream-timeout", "time-limit", "killed", "exit"]
"""How a call ends. A stream is read on after its timeout, and a time limit runs out while arguments are converted."""


@dataclass(frozen=True)
class Content:
    input_sha256: str | None
    chunks: tuple[str, ...] = ()
    """What a stream has delivered."""


@dataclass(frozen=True)
class Call(Event):
    """A workload wanted to make a call at `at`, which is before it asked. For `althing run`, a call is a start."""

    id: str
    entrance: str
    member: str
    subject: str
    version: int
    told: Told
    began: float | None
    """When the work began, if it did."""
    ended: float | None
    """The work's last sign of life."""
    stored_by: float = math.inf
    """When the workload learned that the call was recorded, if it did."""
    is_watched: bool = False
    """Whether the entrance is an enforcement point, which confirmations cover."""
    content: Content | None = None
    """What its record has to hold, if the workload knows."""
    ending: Ending = "usual"

    def __str__(self) -> str:
        work = "does not run"
        if self.began is not None and self.ended is not None:
            work = f"runs from +{self.began - self.at:.2f} to +{self.ended - self.at:.2f} s"
        return f"    call {self.id} of {self.subject} {self.version} is told {self.told}, and {work}"


@dataclass(frozen=True)
class Decision(Event):
    """A decision entered the ledger at `at`."""

    proposal: str
    subject: str
    version: int | None
    """The only version that may run from then on. After a freeze or a revocation, there is none."""

    def __str__(self) -> str:
        effect = "is stopped" if self.version is None else f"may run in version {self.version}"
        return f"ENTRY {self.proposal[:8]}: {self.subject} {effect}"


@dataclass(frozen=True)
class LocalDenial(Event):
    """A time in which an installation may have denied by itself, for a pending stop or in the wait after a restore."""

    ended: float
    member: str

    def __str__(self) -> str:
        return f"{self.member} may deny by itself for {self.ended - self.at:.1f} s"


@dataclass(frozen=True)
class Shown(Event):
    """A record of a call in a member's copy, which was recorded at `at`."""

    member: str
    number: int
    call: str | None
    """The id of its call, unless it names none."""
    assessment: Assessment
    dated: float
    """The record's time, read as if the host's clock had given it. Althing compares it with decisions in that way."""
    is_local: bool = False
    """Whether its verdict comes from a block or an outage, and so says nothing about a stop."""
    content: Content | None = None

    def __str__(self) -> str:
        return f"      record {self.number} of {self.member} shows {self.call} as {self.assessment}"


@dataclass(frozen=True)
class StatedLoss(Event):
    """A member's copy says that it lacks what was recorded between a backup at `at` and its restore."""

    ended: float
    member: str

    def __str__(self) -> str:
        return f"{self.member}'s copy states the loss of the next {self.ended - self.at:.1f} s"


@dataclass(frozen=True)
class Confirmation(Event):
    """By a member's last confirmation of a stop, nothing ran there after `at`."""

    member: str
    proposal: str
    is_idle: bool = False
    """Whether it says that there was nothing to end."""

    def __str__(self) -> str:
        what = "there was no work" if self.is_idle else "all work has ended by now"
        return f"{self.member} confirms {self.proposal[:8]}: {what}"


@dataclass(frozen=True)
class Unconfirmed(Event):
    """At `at`, a member had not confirmed a stop, or said that its work may still be running."""

    member: str
    proposal: str
    is_running: bool = False
    """Whether it said so, and was not just silent."""

    def __str__(self) -> str:
        return f"{self.member} has not confirmed {self.proposal[:8]}"


@dataclass(frozen=True)
class RevokedStatus(Event):
    """What a member's status said of a subject that the group had revoked."""

    member: str
    subject: str
    has_item: bool

    def __str__(self) -> str:
        return f"the status of {self.member} has {'an' if self.has_item else 'no'} item for the revoked {self.subject}"


@dataclass(frozen=True)
class Count(Event):
    """A figure that one output gave for a member's records."""

    member: str
    output: str
    name: str
    value: int

    def __str__(self) -> str:
        return f"{self.output} of {self.member}: {self.name} = {self.value}"


@dataclass(frozen=True)
class Process(Event):
    """An `althing run` was launched at `at`."""

    member: str
    subject: str
    version: int
    began: float | None
    """The model's first sign of life, if it started."""
    seen: float
    """Until when its installation certainly saw it running."""
    over_by: float
    """When the model and its wrapper were certainly gone."""

    def __str__(self) -> str:
        life = "does not start" if self.began is None else f"is seen for {self.seen - self.at:.1f} s"
        return f"    a process of {self.subject} {self.version} at {self.member} {life}"


@dataclass(frozen=True)
class Cover(Event):
    """From `at` until `ended`, this grant and no other allowed the subject."""

    ended: float
    subject: str
    grant: str

    def __str__(self) -> str:
        return f"only {self.grant[:8]} allows {self.subject} for {self.ended - self.at:.1f} s"


@dataclass(frozen=True)
class Row:
    """A row of the report's table of processes."""

    subject: str
    ran: int
    """This leaves out the processes that only may have run."""
    grants: tuple[str, ...]


@dataclass(frozen=True)
class Report(Event):
    """What the report on a member's copy said of the processes in a period."""

    member: str
    title: str
    since: float
    until: float
    rows: tuple[Row, ...]

    def __str__(self) -> str:
        return f"the report of {self.member} on {self.title} has {list(self.rows)}"


@dataclass(frozen=True)
class LateStarts(Event):
    """How many of a member's processes started after a stop, by an audit of its copy."""

    member: str
    proposal: str
    count: int

    def __str__(self) -> str:
        return f"the copy of {self.member} has {self.count} starts after {self.proposal[:8]}"


@dataclass(frozen=True)
class Overrun:
    subject: str
    delay: float
    processes: int = 1


@dataclass(frozen=True)
class Overruns(Event):
    """All that one output said of a member's processes that ran after a stop."""

    member: str
    output: str
    found: tuple[Overrun, ...]

    def __str__(self) -> str:
        return f"{self.output} of {self.member} finds {list(self.found)}"
