"""The rules of a majority's plain stop. These tests start no program."""

import unittest

from history import Answer, Evidence, Healing
from lasting import Outlook, Unaided, judge
from series import FIRST_SEEDS, draw
from test_oracle import CHECK, plan_of

PLANS = [draw(first + step) for first in FIRST_SEEDS for step in range(100)]


def broken(*history):
    return [violation.rule for violation in judge(plan_of(), list(history))]


def recorded(at):
    return Evidence(at, "status", True, frozenset())


class Lasting(unittest.TestCase):
    def test_only_a_stop_that_lapses_breaks_the_rule(self):
        for is_denied, rules in [(True, []), (False, [2])]:
            self.assertEqual(broken(Outlook(1, "a", is_denied)), rules)

    def test_a_later_command_does_not_make_up_for_a_stop_that_would_have_lapsed(self):
        self.assertEqual(broken(Outlook(1, "a", False), Outlook(2, "a", True)), [2])

    def test_every_entrance_denies_between_the_healing_and_any_further_command(self):
        cases = [(2, "no", []), (2, "yes", [4]), (2, "no answer", [4]), (0, "no", [4]), (4, "no", [4])]
        for at, verdict, rules in cases:
            self.assertEqual(broken(Healing(1), Answer(at, at, CHECK, verdict), recorded(2), Unaided(3)), rules)

    def test_the_stop_is_in_the_ledger_before_any_further_command(self):
        self.assertEqual(broken(Healing(1), Answer(2, 2, CHECK, "no"), Unaided(3), recorded(4)), [4])

    def test_a_majority_runs_the_plain_stop_in_scripts_and_in_terminals(self):
        plain = [plan for plan in PLANS if plan.is_plain]
        self.assertEqual({bool(plan.words) for plan in plain}, {False, True})
        for plan in plain:
            self.assertGreater(2 * len(plan.signers), len(plan.members))

    def test_each_screen_is_followed_with_and_without_the_host(self):
        self.assertEqual(len({(plan.screen, plan.has("kill-server")) for plan in PLANS if plan.screen}), 4)
