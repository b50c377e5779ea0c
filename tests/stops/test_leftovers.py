"""The rule that a false alarm's leftovers stop nothing. These tests start no program."""

import unittest

from leftovers import Followed, judge
from series import FIRST_SEEDS, draw


class Leftovers(unittest.TestCase):
    def test_only_a_denial_breaks_the_rule(self):
        for is_denied, rules in [(False, []), (True, [6])]:
            history = [Followed(1, "c", "vote 5b7e20c4 approve", is_denied)]
            self.assertEqual([violation.rule for violation in judge(history)], rules)

    def test_the_follower_can_complete_a_leftover_but_cannot_stop_the_model_alone(self):
        plans = [plan for first in FIRST_SEEDS for step in range(100) if (plan := draw(first + step)).follower]
        self.assertEqual({plan.prelude for plan in plans}, {"lift", "lifted-stop", "restored-stop"})
        for plan in plans:
            self.assertEqual(len(plan.members), 3)
            self.assertNotEqual(plan.machine(plan.follower).member, "a")
