"""Compares what an auditor is shown with what real workloads did. README.md has examples."""

import argparse
import itertools
import os
import sys
import time
from collections.abc import Iterable
from dataclasses import replace
from functools import partial
from pathlib import Path

import harness  # noqa: F401
from history import History
from installation import Programs
from play import play
from scenario import LANE_KINDS, Scenario, draw
from seeds import Checker, Settings, run_seeds
from tables import brief, summary
from violation import Violation

import rules

ROOT = Path(__file__).resolve().parents[2]


def _arguments() -> argparse.Namespace:
    common = argparse.ArgumentParser(add_help=False)
    althing = os.environ.get("ALTHING", ROOT / "target/debug/althing")
    common.add_argument("--althing", type=Path, default=althing, help="the program")
    common.add_argument("--recording-service", type=Path, help="by default, in examples/ beside the program")
    common.add_argument("--python-package", type=Path, default=ROOT / "crates/python", help="has althing_ledger")
    common.add_argument("--results", type=Path, default=ROOT / "target/evidence", help="for timelines and logs")
    common.add_argument("--jobs", type=int, default=2 * (os.cpu_count() or 1), help="how many seeds run at once")
    common.add_argument("--without", nargs="+", choices=LANE_KINDS, default=[], help="leave these workloads out")

    parser = argparse.ArgumentParser(description=__doc__)
    commands = parser.add_subparsers(dest="command", required=True)
    search = commands.add_parser("search", parents=[common], help="run one seed after another")
    search.add_argument("--first", type=int, default=0, help="the seed to count from")
    size = search.add_mutually_exclusive_group(required=True)
    size.add_argument("--count", type=int, help="how many seeds to run")
    size.add_argument("--seconds", type=float, help="how long to go on starting seeds")

    repeat = commands.add_parser("repeat", parents=[common], help="run seeds again, and keep their logs")
    repeat.add_argument("seeds", type=int, nargs="+")
    return parser.parse_args()


def _seeds(arguments: argparse.Namespace) -> Iterable[int]:
    if arguments.command == "repeat":
        return list(arguments.seeds)
    if arguments.count is not None:
        return range(arguments.first, arguments.first + arguments.count)
    deadline = time.monotonic() + arguments.seconds
    return itertools.takewhile(lambda _: time.monotonic() < deadline, itertools.count(arguments.first))


def _scenario(seed: int, without: list[str]) -> Scenario:
    scenario = draw(seed)
    return replace(scenario, lanes=tuple(lane for lane in scenario.lanes if lane.kind not in without))


def _judge(_: Scenario, history: History, is_finished: bool) -> dict[Violation, str | None]:
    """An unfinished history proves nothing, and these rules have no exceptions."""
    return dict.fromkeys(rules.judge(history)) if is_finished else {}


def main() -> int:
    arguments = _arguments()
    althing = arguments.althing.resolve()
    examples = althing.parent / "examples"
    recording_service = (arguments.recording_service or examples / "recording_service").resolve()
    programs = Programs(althing, examples / "embedded_node", arguments.python_package.resolve())
    settings = Settings(programs, arguments.results.resolve(), arguments.jobs, arguments.command == "repeat")

    checker = Checker(partial(play, recording_service), _judge)
    scenarios = (_scenario(seed, arguments.without) for seed in _seeds(arguments))
    outcomes = []
    for outcome in run_seeds(checker, scenarios, settings):
        print(brief(outcome), flush=True)
        outcomes.append(outcome)
    print(f"\n{summary(outcomes)}")

    has_passed = bool(outcomes) and all(outcome.has_passed for outcome in outcomes)
    if settings.keeps_all or not has_passed:
        print(f"Timelines and logs are in {settings.results}.")
    return 0 if has_passed else 1


if __name__ == "__main__":
    sys.exit(main())
