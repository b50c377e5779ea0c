"""The history that the tests of the rules add to."""

import unittest
from dataclasses import replace
from typing import Any

from facts import Assessment, Call, Decision, Shown
from history import Event

from rules import judge

# The model may run from 0, is frozen from 10 to 20, and version 2 replaces version 1 at 30.
DECISIONS = [
    Decision(0, "grant", "model", 1),
    Decision(10, "freeze", "model", None),
    Decision(20, "lift", "model", 1),
    Decision(30, "release", "model", 2),
    Decision(5, "another's freeze", "other", None),
]


def call(at: float, seconds: float = 0, **changes: Any) -> Call:
    usual = Call(at, "x", "log", "c", "model", 1, "nothing", began=at, ended=at + seconds, stored_by=at + seconds)
    return replace(usual, **changes)


def shown(assessment: Assessment, member: str = "c", dated: float = 0, **changes: Any) -> Shown:
    return Shown(40, member, 1, "x", assessment, dated, **changes)


class Case(unittest.TestCase):
    def breaks(self, rule: int, *history: Event) -> None:
        self.assertEqual([violation.rule for violation in judge([*DECISIONS, *history])], [rule])

    def passes(self, *history: Event) -> None:
        self.assertEqual(judge([*DECISIONS, *history]), [])
