"""The draws cover what the checker claims to cover."""

import inspect
import unittest

from faults import Nemesis
from layout import LAYOUTS

from plan import draw

PLANS = [draw(seed) for seed in range(1000)]


class Plans(unittest.TestCase):
    def test_a_seed_always_draws_the_same_plan(self):
        self.assertEqual([draw(seed) for seed in range(50)], PLANS[:50])

    def test_every_deployment_comes_with_and_without_a_laptop(self):
        drawn = {(plan.deployment, any(machine.name == "laptop" for machine in plan.machines)) for plan in PLANS}
        self.assertEqual(drawn, {(name, has_laptop) for name in LAYOUTS for has_laptop in (False, True)})

    def test_every_entrance_meets_both_stops_and_each_limit(self):
        drawn = {(entrance.kind, plan.revokes, plan.limit) for plan in PLANS for entrance in plan.entrances}
        self.assertEqual(len(drawn), 6 * 2 * 3)

    def test_the_faults_that_are_drawn_are_those_that_can_be_injected(self):
        methods = inspect.getmembers(Nemesis, inspect.isfunction)
        injected = {name for name, method in methods if name[0] != "_" and "fault" in method.__annotations__}
        self.assertEqual({fault.kind.replace("-", "_") for plan in PLANS for fault in plan.faults}, injected)
