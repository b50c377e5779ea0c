"""Plays one group's year, and counts the missing and wrong warnings. .ci/year runs it, and lists its options."""

import os
import shutil
import sys
import tempfile
import traceback
from pathlib import Path

from judge import LOST
from machines import Group, iso
from year import Year

WEEKS = int(os.environ.get("ALTHING_WEEKS", "52"))
MAILS = os.environ.get("ALTHING_MAILS")


def keep_mails(year: Year, directory: Path) -> None:
    directory.mkdir(parents=True, exist_ok=True)
    for number, letter in enumerate(year.judge.letters, 1):
        text = f"Date: {iso(letter.at)}\nSubject: {letter.subject}\n\n{letter.body}"
        (directory / f"{number:03}.txt").write_text(text)


def play(name: str) -> tuple[bool, str]:
    """Returns whether the group's year passed, and its report."""
    directory = Path(tempfile.mkdtemp(prefix=f"althing-year-{name}-"))
    year = Year(Group(directory), is_obedient=name == "obedient")
    lines = []
    has_passed = True
    try:
        year.play(WEEKS)
    except Exception:
        has_passed = False
        lines.append(f"The year broke off:\n{traceback.format_exc()}")

    lines.append(f"The {name} group: {year.steps} steps, {year.judge.ends} ends, {len(year.judge.letters)} mails")
    for count, findings in year.judge.findings.items():
        if count != LOST or year.is_obedient:
            lines += [f"  {count}: {len(findings)}", *(f"    {finding}" for finding in findings)]
        if findings:
            has_passed = False

    if MAILS:
        keep_mails(year, Path(MAILS, name))
    if has_passed:
        shutil.rmtree(directory)
    else:
        lines.append(f"  Its machines and logs are in {directory}")
    return has_passed, "\n".join(lines)


def main() -> int:
    has_passed, report = play(sys.argv[1])
    print(report)
    return 0 if has_passed else 1


if __name__ == "__main__":
    sys.exit(main())
