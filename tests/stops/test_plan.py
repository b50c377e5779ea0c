"""The draws cover what the checker claims to cover."""

import hashlib
import inspect
import itertools
import unittest
from typing import get_args

from faults import Nemesis
from layout import LAYOUTS
from reach import Reach
from series import FIRST_SEEDS, draw

from plan import Route

PLANS = [draw(first + step) for first in FIRST_SEEDS for step in range(1000)]


class Plans(unittest.TestCase):
    def test_a_seed_always_draws_the_same_plan(self):
        self.assertEqual([draw(seed) for seed in range(50)], PLANS[:50])

    def test_the_first_series_keeps_its_plans(self):
        digest = hashlib.sha256("\n".join(map(str, PLANS[:1000])).encode()).hexdigest()
        self.assertEqual(digest, "44c94792687a7b308b1d6623780882ac7435dfb6dfd6743014642a3ebcf4f987")

    def test_nodes_that_have_voted_and_fresh_ones_sign_in_an_outage(self):
        plans = [plan for plan in PLANS if plan.deployment == "shared-store" and Reach(plan).node_keeps_deciding_vote()]
        self.assertEqual(len({(plan.has_voted, plan.is_impatient) for plan in plans}), 4)

    def test_every_deployment_is_drawn_and_those_with_a_server_also_with_a_laptop(self):
        drawn = {(plan.deployment, any(machine.name == "laptop" for machine in plan.machines)) for plan in PLANS}
        served = [name for name, layout in LAYOUTS.items() if layout.machines[0].has_server]
        self.assertEqual(drawn, {(name, False) for name in LAYOUTS} | {(name, True) for name in served})

    def test_every_entrance_meets_both_stops_and_each_limit(self):
        drawn = {(entrance.kind, plan.revokes, plan.limit) for plan in PLANS for entrance in plan.entrances}
        self.assertEqual(len(drawn), 7 * 2 * 3)

    def test_a_revocation_and_a_freeze_meet_after_each_prelude(self):
        drawn = {plan.prelude for plan in PLANS if plan.words == ("revoke", "freeze")}
        self.assertEqual(drawn, {None, "lift", "last-day"})

    def test_scripts_and_terminals_meet_each_fault_of_delivery_with_and_without_a_peer(self):
        drawn = {(plan.deployment, bool(plan.words), fault.kind) for plan in PLANS for fault in plan.faults}
        kinds = ("slow-server", "hold-reply", "lose-reply", "cut-with-reset", "cut-silently")
        self.assertLessEqual(set(itertools.product(("one-host", "one-peer"), (False, True), kinds)), drawn)

    def test_every_route_meets_a_cut_link_and_one_of_two_versions(self):
        cut = {plan.route for plan in PLANS if plan.has("cut-with-reset")}
        self.assertEqual(cut, set(get_args(Route)))
        self.assertEqual({plan.route for plan in PLANS if plan.has_other_version}, cut - {"see-through"})

    def test_the_faults_that_are_drawn_are_those_that_can_be_injected(self):
        methods = inspect.getmembers(Nemesis, inspect.isfunction)
        injected = {name for name, method in methods if name[0] != "_" and "fault" in method.__annotations__}
        self.assertEqual({fault.kind.replace("-", "_") for plan in PLANS for fault in plan.faults}, injected)
