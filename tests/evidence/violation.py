"""What all rules share: their result, and their margins."""

from dataclasses import dataclass

MARGIN = 1
"""Seconds around a decision in which either verdict passes, because each machine has only its own clock."""

SKEW = 0.3
"""Seconds by which a machine's clock may be off."""


@dataclass(frozen=True)
class Violation:
    rule: int
    kind: str
    entrance: str
    """Empty if it concerns no single call."""
    detail: str

    def __str__(self) -> str:
        return f"rule {self.rule}, {self.kind}: {self.detail}"
