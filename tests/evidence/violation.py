"""What all rules share: their result, and their margins."""

from dataclasses import dataclass

MARGIN = 1
"""Seconds around a decision in which either verdict passes, because each machine has only its own clock."""

LIMIT = 10
"""Work that goes on for more than these seconds after a stop has to be pointed out."""

SKEW = 0.3
"""Seconds by which a machine's clock may be off, until the last stop."""


@dataclass(frozen=True)
class Violation:
    rule: int
    kind: str
    entrance: str
    """Empty if it concerns no single call."""
    detail: str

    def __str__(self) -> str:
        return f"rule {self.rule}, {self.kind}: {self.detail}"
