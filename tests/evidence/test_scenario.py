"""The draws cover what the checker claims to cover."""

import unittest
from pathlib import Path
from typing import get_args

import harness
from scenario import LANE_KINDS, POSTGRESQL, Change, Incident, OverrunEnd, Trouble, draw

SCENARIOS = [draw(seed) for seed in range(24)]


def changes(scenario):
    return [incident for incident in scenario.incidents if isinstance(incident, Incident)]


class Scenarios(unittest.TestCase):
    def test_a_seed_always_draws_the_same_scenario(self):
        self.assertEqual([draw(seed) for seed in range(24)], SCENARIOS)

    def test_in_24_seeds_every_workload_meets_every_trouble(self):
        met = set()
        for scenario in SCENARIOS:
            for incident in changes(scenario):
                met |= {(lane.kind, incident.trouble) for lane in scenario.lanes if lane.member == incident.victim}
        self.assertEqual(len(met), len(LANE_KINDS) * len(get_args(Trouble)))

    def test_in_24_seeds_a_member_is_cut_off_during_every_change(self):
        incidents = [incident for scenario in SCENARIOS for incident in changes(scenario)]
        met = {incident.change for incident in incidents if incident.trouble.startswith("cut")}
        self.assertEqual(met, set(get_args(Change)))

    def test_in_24_seeds_a_cut_outlasts_every_kind_of_freeze_with_a_fast_and_a_slow_clock(self):
        met = set()
        for scenario in SCENARIOS:
            for each in changes(scenario):
                is_outlasted = (
                    each.change.startswith("freeze") and each.trouble.startswith("cut") and each.span == "both"
                )
                if is_outlasted and each.victim != scenario.watched and scenario.skew(each.victim):
                    met.add((each.change, each.is_repeated, scenario.skew(each.victim)))
        self.assertEqual(len(met), 8)

    def test_in_24_seeds_an_overrun_ends_in_every_way(self):
        self.assertEqual({scenario.services.end for scenario in SCENARIOS}, set(get_args(OverrunEnd)))

    def test_the_seeds_of_every_run_of_ci_have_a_fast_and_a_slow_clock(self):
        step = (harness.DIRECTORY.parents[1] / ".ci/run").read_text().split("tests/evidence/main.py repeat ")[1]
        seeds = step.split(" --")[0].split()
        self.assertEqual({draw(int(seed)).last_stop.ahead > 0 for seed in seeds}, {True, False})

    def test_only_the_second_series_needs_postgresql(self):
        for seed in (0, POSTGRESQL - 1, POSTGRESQL):
            stores = {machine.store for machine in draw(seed).machines}
            self.assertEqual("database" in stores, seed == POSTGRESQL)

    def test_no_module_hides_one_of_the_harness(self):
        here = {file.name for file in Path(__file__).parent.glob("*.py")}
        there = {file.name for file in harness.DIRECTORY.glob("*.py")}
        self.assertEqual(here & there, {"main.py"})
