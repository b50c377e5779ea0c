"""What a run prints: a few lines for each seed, and a table by rule and entrance."""

from collections import Counter

from scenario import Scenario
from seeds import Outcome
from violation import Violation

EvidenceOutcome = Outcome[Scenario, Violation]


def _groups(violations: list[Violation]) -> dict[str, list[Violation]]:
    groups: dict[str, list[Violation]] = {}
    for violation in violations:
        entrance = f" ({violation.entrance})" if violation.entrance else ""
        groups.setdefault(f"rule {violation.rule}, {violation.kind}{entrance}", []).append(violation)
    return groups


def brief(outcome: EvidenceOutcome) -> str:
    """One fault spoils many calls, so this gives one example of each. The seed's timeline has them all."""
    lines = [str(outcome).partition("\n")[0]]
    for title, group in _groups(outcome.violations).items():
        lines.append(f"    {title}: {len(group)}, such as {group[0].detail}")
    if outcome.setup_failure:
        lines.append(f"    {outcome.setup_failure}")
    return "\n".join(lines)


def summary(outcomes: list[EvidenceOutcome]) -> str:
    seeds: dict[str, list[int]] = {}
    cases: Counter[str] = Counter()
    for outcome in outcomes:
        for title, group in _groups(outcome.violations).items():
            seeds.setdefault(title, []).append(outcome.plan.seed)
            cases[title] += len(group)

    lines = ["seeds  cases  violation"]
    for title, found in sorted(seeds.items()):
        lines.append(f"{len(found):5}  {cases[title]:5}  {title}: {' '.join(map(str, sorted(found)))}")
    passed = sum(outcome.has_passed for outcome in outcomes)
    unproven = sum(outcome.setup_failure is not None for outcome in outcomes)
    lines.append(f"\n{passed} of {len(outcomes)} seeds passed, and the set-up of {unproven} failed.")
    return "\n".join(lines)
