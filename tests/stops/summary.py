"""The tables at the end of a run."""

from collections import Counter

from checker import StopOutcome
from exceptions import EXCEPTIONS
from layout import LAYOUTS


def summary(outcomes: list[StopOutcome]) -> str:
    return "\n\n".join("\n".join(table(outcomes)) for table in (_violations, _exceptions, _deployments))


def _violations(outcomes: list[StopOutcome]) -> list[str]:
    seeds: dict[str, set[int]] = {}
    for outcome in outcomes:
        for violation in outcome.violations:
            entrance = f" ({violation.entrance.kind})" if violation.entrance else ""
            seeds.setdefault(f"rule {violation.rule}, {violation.kind}{entrance}", set()).add(outcome.plan.seed)
    rows = [f"{len(found):5}  {kind}: {' '.join(map(str, sorted(found)))}" for kind, found in sorted(seeds.items())]
    return ["seeds  violation", *(rows or ["    0"])]


def _exceptions(outcomes: list[StopOutcome]) -> list[str]:
    counts = Counter(text for outcome in outcomes for text in outcome.exceptions)
    rows = [f"{counts[exception.text]:5}  rule {exception.rule}: {exception.text}" for exception in EXCEPTIONS]
    return ["seeds  exception", *rows]


def _deployments(outcomes: list[StopOutcome]) -> list[str]:
    rows = ["deployment     seeds  passed  failed  set-up failed  wall s/seed  CPU s/seed"]
    for name in [*LAYOUTS, "all"]:
        group = [outcome for outcome in outcomes if name in (outcome.plan.deployment, "all")]
        if not group:
            continue
        passed = sum(outcome.has_passed for outcome in group)
        failed = sum(bool(outcome.violations) for outcome in group)
        wall = sum(outcome.wall_seconds for outcome in group) / len(group)
        cpu = sum(outcome.cpu_seconds for outcome in group) / len(group)
        unproven = len(group) - passed - failed
        rows.append(f"{name:13} {len(group):6} {passed:7} {failed:7} {unproven:14} {wall:12.1f} {cpu:11.1f}")
    return rows
