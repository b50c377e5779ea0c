"""Generates docs/reference/error-codes.md. Run this file after adding an error code or changing its message."""

import itertools
import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/reference/error-codes.md"
sys.path.append(str(ROOT / "tests/compat"))

from surface import code_literals  # noqa: E402

INTRODUCTION = """# Error codes

An error's code is in brackets on the command line, in the field `code` in JSON, and returned by `code()` in Rust. Match
on the code, because messages may change. See also the [exit codes](../guides/script.md#output-and-exit-codes) and
[Troubleshoot and recover](../guides/troubleshoot.md). Two codes are not listed: `usage` means a wrong command line, and
`KIND.ambiguous` that several things match, so type more of the id.

`python3 tests/manual/error_codes.py` generates this page from the source, and each code links to where it is raised.
Text in quotes is the message, with … for its values. Everything else is edited here, and the generator keeps it.
"""


def message(match):
    """The `#[error]` text of the variant whose match arm gives this code, if any."""
    arm = re.search(r"::(\w+)[^:=]{0,14}=> $", match.string[: match.start()][-80:])
    text = arm and re.search(rf'#\[error\(\s*"((?:\\.|[^"])*)"[^\]]*\]\s*{arm[1]}\b', match.string, re.S)
    if not text:
        return ""
    return "“" + re.sub(r"(\{[^}]*\})+", "…", re.sub(r"\\\s*", "", text[1])).replace("|", r"\|") + "”"


def description(cell: str, message: str) -> str:
    """Brings a cell's quoted message up to date and keeps the advice after it. A cell without one stays as it is."""
    quoted = re.match("“.*”", cell)
    return (message + cell[quoted.end() :]).strip() if quoted else cell or message


def is_compared(match: re.Match[str]) -> bool:
    """Whether the code is compared or matched at this place, and not raised."""
    before, after = match.string[: match.start()], match.string[match.end() :]
    return before.endswith(("== ", "!= ", " | ")) or after.startswith((" =>", " | "))


def generate():
    cells = dict(re.findall(r"^\| \[`(.*?)`\]\S* \| (.+) \|$", PAGE.read_text(), re.M))
    rows = {}
    for path, match in code_literals(ROOT):
        code, text = match[1], message(match)
        if is_compared(match):
            continue
        if code not in rows or (text and not rows[code][1]):
            rows[code] = (path.relative_to(ROOT), text)
    page = INTRODUCTION
    for area, codes in itertools.groupby(sorted(rows), lambda code: code.split(".")[0]):
        page += f"\n## {area}\n\n| Code | Meaning |\n| --- | --- |\n"
        for code in codes:
            path, text = rows[code]
            page += f"| [`{code}`](../../{path}) | {description(cells.get(code, ''), text)} |\n"
    return page


if __name__ == "__main__":
    PAGE.write_text(generate())
