"""Hunts for broken stops with the built programs. README.md has examples."""

import argparse
import itertools
import os
import shutil
import sys
import time
from collections.abc import Iterable, Iterator
from dataclasses import replace
from pathlib import Path

from checker import STOPS, StopOutcome
from installation import Programs
from layout import LAYOUTS
from seeds import Settings, run_seeds
from series import FIRST_SEEDS, draw
from summary import summary

from plan import Plan

ROOT = Path(__file__).resolve().parents[2]


def _arguments() -> argparse.Namespace:
    common = argparse.ArgumentParser(add_help=False)
    althing = os.environ.get("ALTHING", ROOT / "target/debug/althing")
    common.add_argument("--althing", type=Path, default=althing, help="the program, with althing-cluster beside it")
    common.add_argument("--embedded-node", type=Path, help="by default, examples/embedded_node beside the program")
    common.add_argument("--python-package", type=Path, default=ROOT / "crates/python", help="has althing_ledger")
    common.add_argument("--results", type=Path, default=ROOT / "target/stops", help="for timelines and logs")
    common.add_argument("--jobs", type=int, default=4 * (os.cpu_count() or 1), help="how many seeds run at once")

    parser = argparse.ArgumentParser(description=__doc__)
    commands = parser.add_subparsers(dest="command", required=True)
    search = commands.add_parser("search", parents=[common], help="run one seed after another")
    search.add_argument("--first", type=int, nargs="+", default=FIRST_SEEDS, help="the seeds to count from, in turn")
    search.add_argument("--deployment", action="append", choices=LAYOUTS, help="skip the other deployments' seeds")
    search.add_argument("--no-faults", action="store_true", help="leave every seed's faults out")
    size = search.add_mutually_exclusive_group(required=True)
    size.add_argument("--count", type=int, help="how many seeds to run")
    size.add_argument("--seconds", type=float, help="how long to go on starting seeds")

    repeat = commands.add_parser("repeat", parents=[common], help="run seeds again, and keep their logs")
    repeat.add_argument("seeds", type=int, nargs="+")
    shrink = commands.add_parser("shrink", parents=[common], help="find a simpler plan that breaks the same rule")
    shrink.add_argument("seed", type=int)
    return parser.parse_args()


def _searched(arguments: argparse.Namespace) -> Iterator[Plan]:
    plans: Iterator[Plan] = (draw(first + step) for step in itertools.count() for first in arguments.first)
    if arguments.deployment:
        plans = (plan for plan in plans if plan.deployment in arguments.deployment)
    if arguments.no_faults:
        plans = (replace(plan, faults=()) for plan in plans)
    if arguments.count is not None:
        return itertools.islice(plans, arguments.count)
    deadline = time.monotonic() + arguments.seconds
    return itertools.takewhile(lambda _: time.monotonic() < deadline, plans)


def _run(plans: Iterable[Plan], settings: Settings) -> list[StopOutcome]:
    outcomes = []
    for outcome in run_seeds(STOPS, plans, settings):
        print(outcome, flush=True)
        outcomes.append(outcome)
    return outcomes


def _shrink(plan: Plan, settings: Settings) -> StopOutcome:
    """Takes one part of the plan away at a time, for as long as one of the original violations remains."""
    (smallest,) = _run([plan], settings)
    wanted = {(violation.rule, violation.kind) for violation in smallest.violations}
    trials = replace(settings, results=settings.results / "shrinking")

    while wanted:
        for simpler in smallest.plan.simplifications():
            (outcome,) = _run([simpler], trials)
            if wanted & {(violation.rule, violation.kind) for violation in outcome.violations}:
                smallest = outcome
                logs = f"seed-{plan.seed}"
                shutil.rmtree(settings.results / logs)
                (trials.results / logs).rename(settings.results / logs)
                break
        else:
            break
    shutil.rmtree(trials.results, ignore_errors=True)
    return smallest


def main() -> int:
    arguments = _arguments()
    embedded_node = arguments.embedded_node or arguments.althing.parent / "examples/embedded_node"
    programs = Programs(arguments.althing.resolve(), embedded_node.resolve(), arguments.python_package.resolve())
    settings = Settings(programs, arguments.results.resolve(), arguments.jobs, arguments.command != "search")

    if arguments.command == "shrink":
        outcomes = [_shrink(draw(arguments.seed), settings)]
        print(f"\nThe smallest plan:\n{outcomes[0]}")
    else:
        plans = map(draw, arguments.seeds) if arguments.command == "repeat" else _searched(arguments)
        outcomes = _run(plans, settings)
        print(f"\n{summary(outcomes)}")

    has_passed = bool(outcomes) and all(outcome.has_passed for outcome in outcomes)
    if settings.keeps_all or not has_passed:
        print(f"\nTimelines and logs are in {settings.results}.")
    return 0 if has_passed else 1


if __name__ == "__main__":
    sys.exit(main())
