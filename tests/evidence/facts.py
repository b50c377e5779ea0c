"""What really happened in a seed, and what the auditor was shown. Times are `time.monotonic()`, with skews removed."""

import math
from dataclasses import dataclass
from typing import Literal

from history import Event

Assessment = Literal["allowed", "after_stop", "not_allowed", "unjudged", "retracted"]

Told = Literal["yes", "no", "nothing"]
"""`nothing` also stands for an answer that the workload can't see, or could tell from another only by its wording."""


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

    def __str__(self) -> str:
        return f"{self.member} confirms that all work under {self.proposal[:8]} has ended by now"


@dataclass(frozen=True)
class Count(Event):
    """A figure that one output gave for a member's records."""

    member: str
    output: str
    name: str
    value: int

    def __str__(self) -> str:
        return f"{self.output} of {self.member}: {self.name} = {self.value}"
