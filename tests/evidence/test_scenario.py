"""The draws cover what the checker claims to cover."""

import unittest
from pathlib import Path
from typing import get_args

import harness
from scenario import LANE_KINDS, Change, Trouble, draw

SCENARIOS = [draw(seed) for seed in range(24)]


class Scenarios(unittest.TestCase):
    def test_a_seed_always_draws_the_same_scenario(self):
        self.assertEqual([draw(seed) for seed in range(24)], SCENARIOS)

    def test_in_24_seeds_every_workload_meets_every_trouble(self):
        met = set()
        for scenario in SCENARIOS:
            for incident in scenario.incidents:
                met |= {(lane.kind, incident.trouble) for lane in scenario.lanes if lane.member == incident.victim}
        self.assertEqual(len(met), len(LANE_KINDS) * len(get_args(Trouble)))

    def test_in_24_seeds_a_member_is_cut_off_during_every_change(self):
        incidents = [incident for scenario in SCENARIOS for incident in scenario.incidents]
        changes = {incident.change for incident in incidents if incident.trouble.startswith("cut")}
        self.assertEqual(changes, set(get_args(Change)))

    def test_no_module_hides_one_of_the_harness(self):
        here = {file.name for file in Path(__file__).parent.glob("*.py")}
        there = {file.name for file in harness.DIRECTORY.glob("*.py")}
        self.assertEqual(here & there, {"main.py"})
