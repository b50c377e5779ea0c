"""Plays the rows of workloads.py, and prints which are right. .ci/year runs it, and lists its options."""

import os
import re
import shutil
import sys
import tempfile
import traceback
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from machines import Json
from steps import Stage, Step, Wait
from support import postgres
from support.ports import free_port
from support.program import Runner, places
from support.waiting import wait_until
from workloads import CALM, DOWN, ROWS, Forecast, Place, Row, Shown

CHOSEN = os.environ.get("ALTHING_ROWS", "").split()

PATIENCE = 15
"""Seconds in which the status has to follow a step. Only a wrong row uses them up."""
THREADS = 6
"""The rows mostly wait."""

WARNING, ALARM, CLEAR = COLUMNS = "warning", "alarm", "--clear"


@dataclass(frozen=True)
class Mistake:
    column: str
    text: str


def sentences(status: Json, kind: str) -> list[str]:
    return [each["sentence"] for each in status["attention"] if each["kind"] == kind]


def compare(status: Json, expected: Shown) -> list[Mistake]:
    warnings, alarms = sentences(status, "work_ending"), sentences(status, "outage")
    spare = [each["is_spare"] for each in status["notices"] if each["topic"] in ("grant_expiring", "grant_expired")]
    is_right = {
        Forecast.NONE: not warnings,
        Forecast.LISTED: not warnings and bool(spare) and all(spare),
        Forecast.WARNING: bool(warnings) and not any(spare),
    }
    mistakes = []
    if expected.forecast and not is_right[expected.forecast]:
        mistakes.append(Mistake(WARNING, f"expected {expected.forecast.value}; saw {warnings}, and is_spare {spare}"))
    if expected.has_alarm not in (None, bool(alarms)):
        mistakes.append(Mistake(ALARM, f"expected {'an' if expected.has_alarm else 'no'} alarm; saw {alarms}"))
    return mistakes


def observe(stage: Stage, expected: Shown) -> list[Mistake]:
    mistakes: list[Mistake] = []

    def is_right() -> bool:
        status = stage.status()
        stage.group.log(str([each["sentence"] for each in status["attention"]]))
        mistakes[:] = compare(status, expected)
        return not mistakes

    # A status that fails has to break the row off, so the first one is outside the block.
    if not is_right():
        with suppress(AssertionError):
            wait_until(is_right, timeout=PATIENCE, interval=2)
    return mistakes


def play(stage: Stage, steps: list[tuple[Step, Shown]]) -> list[Mistake]:
    mistakes = []
    for number, (step, expected) in enumerate(steps, 1):
        stage.group.log(f"step {number}: {step}")
        step.play(stage)
        mistakes += [Mistake(each.column, f"step {number}, {step}: {each.text}") for each in observe(stage, expected)]
    return mistakes


def clear(stage: Stage, steps: list[tuple[Step, Shown]]) -> list[Mistake]:
    """Plays a row up to its first alarm, and dismisses that. It can't go on, because a dismissal lasts."""
    first = [expected for _, expected in steps].index(DOWN)
    for step, _ in steps[: first + 1]:
        step.play(stage)
        stage.status()
    observe(stage, DOWN)
    alarms = sentences(stage.status(), "outage")
    command = re.search(r"althing (leases --clear [0-9a-f]+)", " ".join(alarms))
    if not command:
        return [Mistake(CLEAR, f"no alarm says how to dismiss it; saw {alarms}")]

    result = stage.machine.attempt(*command[1].split())
    if result.returncode:
        return [Mistake(CLEAR, f"`{command[0]}` failed: {result.stderr}")]
    mistakes = observe(stage, CALM) or play(stage, [(Wait(hours=1), CALM)])
    return [Mistake(CLEAR, f"after `{command[0]}`: {each.text}") for each in mistakes]


@contextmanager
def staged(directory: Path, place: Place) -> Iterator[Stage]:
    with ExitStack() as stack:
        stage = Stage(directory)
        if place is Place.ERASABLE:
            stage.group.host.options.append("--erasable")
        elif place is Place.REPLICA:
            stage.machine = stage.group.laptop
        elif place is Place.POSTGRES:
            stage.group.host.env["ALTHING_LEDGER"] = stack.enter_context(postgres.database(free_port()))
        stack.callback(stage.end)
        stage.begin()
        yield stage


def has_postgres() -> bool:
    with tempfile.TemporaryDirectory() as directory:
        # The address is incomplete, so a program that has the feature connects to nothing.
        result = Runner(env=places(Path(directory))).attempt("status", "--json", "--ledger=postgres://@:x")
    return "postgres.not-built" not in result.stdout


def has_outage(row: Row) -> bool:
    return any(expected == DOWN for _, expected in row.steps)


def check(row: Row, is_dismissal: bool) -> list[Mistake]:
    directory = Path(tempfile.mkdtemp(prefix=f"althing-row-{row.number}-"))
    try:
        with staged(directory, row.place) as stage:
            mistakes = (clear if is_dismissal else play)(stage, row.steps)
    except Exception:
        columns = [CLEAR] if is_dismissal else [WARNING, ALARM]
        mistakes = [Mistake(column, f"the row broke off:\n{traceback.format_exc()}") for column in columns]

    if mistakes:
        return [*mistakes, Mistake(mistakes[0].column, f"its machines and logs are in {directory}")]
    shutil.rmtree(directory)
    return []


def main() -> int:
    rows = [row for row in ROWS if not CHOSEN or str(row.number) in CHOSEN]
    assert rows, f"there is no row {CHOSEN}"
    if not has_postgres():
        print("Skipped the row on PostgreSQL, because the program was built without that feature.")
        rows = [row for row in rows if row.place is not Place.POSTGRES]

    with ThreadPoolExecutor(THREADS) as pool:
        plays = [[pool.submit(check, row, False)] for row in rows]
        for row, futures in zip(rows, plays, strict=True):
            if has_outage(row):
                futures.append(pool.submit(check, row, True))
    results = [[mistake for future in futures for mistake in future.result()] for futures in plays]

    width = max(len(str(row)) for row in rows)
    table = [f"{'':{width}}  {'  '.join(f'{column:7}' for column in COLUMNS)}"]
    for row, mistakes in zip(rows, results, strict=True):
        if mistakes:
            print(row, *dict.fromkeys(f"      {each.text}" for each in mistakes), "", sep="\n")
        wrong = {each.column for each in mistakes}
        cells = ["WRONG" if column in wrong else "right" for column in COLUMNS[: 3 if has_outage(row) else 2]]
        table.append(f"{row!s:{width}}  {'    '.join(cells)}")
    print(*table, f"\n{results.count([])} of {len(rows)} rows are right.", sep="\n")
    return 1 if any(results) else 0


if __name__ == "__main__":
    sys.exit(main())
