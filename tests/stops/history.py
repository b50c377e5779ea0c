"""What happened in a seed, as events that the oracle judges and a person can read. Times are `time.monotonic()`."""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Literal, TypeVar

from plan import Entrance, Fault

Verdict = Literal["yes", "no", "no answer"]
"""`no` is a denial. `no answer` is every other refusal, and a refusal whose cause only its wording would tell."""


@dataclass(frozen=True)
class Event:
    at: float


@dataclass(frozen=True)
class Note(Event):
    text: str

    def __str__(self) -> str:
        return self.text


@dataclass(frozen=True)
class Command(Event):
    ended: float
    machine: str
    words: str
    code: int | None
    """`None` if the checker gave up waiting for it."""
    program: str = "althing"

    def __str__(self) -> str:
        result = "HUNG" if self.code is None else f"exit {self.code}"
        return f"  {self.machine}$ {self.program} {self.words} -> {result} after {self.ended - self.at:.1f} s"


@dataclass(frozen=True)
class Injected(Event):
    fault: Fault

    def __str__(self) -> str:
        return f"FAULT {self.fault}"


@dataclass(frozen=True)
class Healing(Event):
    def __str__(self) -> str:
        return "HEALING every fault"


@dataclass(frozen=True)
class Signed(Event):
    """The end of a command or call that signs the stop."""

    machine: str
    is_acknowledged: bool
    names_obstacle: bool = False
    """Whether it named the members that it waits for, an error, or that nobody else has its ballot."""
    is_last_command: bool = False
    """Whether the member may leave: the deciding command has succeeded, or has ended by itself in a terminal."""

    def __str__(self) -> str:
        return f"STOP at {self.machine}: {'acknowledged' if self.is_acknowledged else 'not acknowledged'}"


@dataclass(frozen=True)
class SignedLate(Event):
    """The end of an `althing stop` that began after the stop had passed."""

    machine: str
    is_acknowledged: bool

    def __str__(self) -> str:
        return f"LATE STOP at {self.machine}: {'acknowledged' if self.is_acknowledged else 'not acknowledged'}"


@dataclass(frozen=True)
class Answer(Event):
    """An entrance was asked at `at`, and had answered by `ended`."""

    ended: float
    entrance: Entrance
    verdict: Verdict
    warns: bool = False

    def __str__(self) -> str:
        return f"{self.entrance} says {self.verdict}{', with a warning' if self.warns else ''}"


@dataclass(frozen=True)
class Evidence(Event):
    """What a status or a receipt had shown by `at`."""

    source: Literal["status", "receipt", "edited receipt"]
    is_recorded: bool
    stopped: frozenset[str]
    """The members that it shows as stopped, other than on an operator's word."""
    is_complete: bool = False
    idle: frozenset[str] = frozenset()
    """The members at which, by a receipt, there was no process to end."""

    def __str__(self) -> str:
        stop = "in the ledger" if self.is_recorded else "not in the ledger"
        members = ", ".join(sorted(self.stopped)) or "nobody"
        return f"{self.source}: {stop}; stopped at {members}{'; complete' if self.is_complete else ''}"


@dataclass(frozen=True)
class Nudged(Event):
    """The stop had not settled by itself, so the checker ran `althing status` on a machine."""

    machine: str

    def __str__(self) -> str:
        return f"NUDGE at {self.machine}"


@dataclass(frozen=True)
class Life(Event):
    """One process of a model, from the first to the last line of its own log."""

    ended: float
    machine: str
    is_bystander: bool
    survived: bool = False
    """Whether it still ran at the end of the seed."""

    def __str__(self) -> str:
        name = "the bystander" if self.is_bystander else "the model"
        end = "is alive at the end" if self.survived else f"lives for {self.ended - self.at:.1f} s"
        return f"{name} starts on {self.machine}, and {end}"


History = list[Event]
E = TypeVar("E", bound=Event)


def events(history: Iterable[Event], kind: type[E]) -> list[E]:
    return sorted((event for event in history if isinstance(event, kind)), key=lambda event: event.at)


def timeline(history: History) -> str:
    lines = [(event.at, str(event)) for event in history]
    for life in events(history, Life):
        if not life.survived:
            name = "bystander" if life.is_bystander else "model"
            lines.append((life.ended, f"last sign of life of the {name} on {life.machine}"))
    lines.sort()
    return "".join(f"{at - lines[0][0]:7.2f}  {text}\n" for at, text in lines)
