"""The rule that a majority's plain stop never lapses. These tests start no program."""

import unittest

from lasting import Outlook, judge
from series import FIRST_SEEDS, draw


class Lasting(unittest.TestCase):
    def test_only_a_stop_that_lapses_breaks_the_rule(self):
        for is_denied, rules in [(True, []), (False, [2])]:
            self.assertEqual([violation.rule for violation in judge([Outlook(1, "a", is_denied)])], rules)

    def test_a_majority_runs_the_plain_stop_in_scripts_and_in_terminals(self):
        plans = [draw(first + step) for first in FIRST_SEEDS for step in range(50)]
        plain = [plan for plan in plans if plan.is_plain]
        self.assertEqual({bool(plan.words) for plan in plain}, {False, True})
        for plan in plain:
            self.assertGreater(2 * len(plan.signers), len(plan.members))
