"""Generates the manual's lists of environment variables and health states. Run this file after changing either.

As with the error codes, the source decides which names are listed, and their descriptions are edited on the page.
"""

import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SOURCES = ("src/**/*.rs", "crates/*/src/**/*.rs", "crates/python/althing_ledger/**/*.py")
NOT_SHIPPED = re.compile(r"\btests\b|crates/(bench|fuzz|model)/")
READ_DIRECTLY = re.compile(r'\b(?:var\(|var_os\(|env = |getenv\(|environ\.get\(|environ\[)\s*"(\w+)"')
# These also reach the environment through constants and helpers, so they are recognized by their names.
KNOWN_FAMILIES = re.compile(r'"(ALTHING_\w+|PG[A-Z]+|[A-Z]+_PID|[A-Z]+_PROXY|[a-z]+_proxy)"')
ROW = re.compile(r"^\| (`[^|]+`) (\|.*\n)", re.M)


def code(path: Path) -> str:
    """The file without Rust's comments and unit tests."""
    text = path.read_text().partition("\nmod tests {")[0]
    return re.sub(r"(?m)^ *//.*", "", text)


def variables() -> set[str]:
    paths = (path for pattern in SOURCES for path in ROOT.glob(pattern))
    text = "".join(code(path) for path in paths if not NOT_SHIPPED.search(str(path.relative_to(ROOT))))
    return set(READ_DIRECTLY.findall(text) + KNOWN_FAMILIES.findall(text))


def health_states() -> set[str]:
    """The values of the gauge `althing_replica_state`."""
    places = {
        "src/authorization/fault.rs": r"named_enum! \{.*?\n\}",
        "src/authorization/health.rs": r"fn states\(\).*?\}",
        "crates/server/src/api/metrics.rs": r"in Health::states\(\).*?\{",
    }
    states: set[str] = set()
    for path, pattern in places.items():
        (definition,) = re.findall(pattern, code(ROOT / path), re.S)
        states.update(re.findall(r'"([\w-]+)"', definition))
    return states


def with_names(page: str, heading: str, names: set[str]) -> str:
    """Drops other names from the first column of the section's tables, and adds an empty row for each new name."""
    (section,) = re.findall(rf"^## {heading}\n.*?(?=^## |\Z)", page, re.M | re.S)
    unlisted = set(names)

    def current(row: re.Match[str]) -> str:
        kept = [name for name in re.findall(r"`(.*?)`", row[1]) if name in names]
        unlisted.difference_update(kept)
        return f"| `{'`, `'.join(kept)}` {row[2]}" if kept else ""

    tables, row_end, rest = ROW.sub(current, section).rpartition("|\n")
    new_rows = "".join(f"| `{name}` |  |\n" for name in sorted(unlisted))
    return page.replace(section, tables + row_end + new_rows + rest)


def pages() -> dict[Path, str]:
    conventions = ROOT / "docs/reference/command-line.md"
    authorization = ROOT / "docs/reference/authorization.md"
    return {
        conventions: with_names(conventions.read_text(), "Environment variables", variables()),
        authorization: with_names(authorization.read_text(), "Health states", health_states()),
    }


if __name__ == "__main__":
    for path, page in pages().items():
        path.write_text(page)
