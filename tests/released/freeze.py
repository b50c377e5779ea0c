"""Compares the folder `programs` with the programs in the user docs of the changelog's latest release.

    python3 tests/released/freeze.py [--write]

`--write` replaces the folder with that release's programs.
"""

import argparse
import re
import shutil
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PROGRAMS = ROOT / "tests/released/programs"

PAGE = re.compile(r"README\.md|docs/(?!internals/).*\.md|crates/python/README\.md|(crates/\w+/)?src/(guide|tour)\.md")
FRONT_PAGE = re.compile(r"(crates/(hosting|simulator)/)?src/lib\.rs")
EXAMPLE = re.compile(r"(crates/(hosting|simulator)/)?examples/.*\.rs")

BLOCK = re.compile(r"^```(?P<info>[^\n]*)\n(?P<code>.*?)^```\n", re.M | re.S)
# As for rustdoc, a block without a language is Rust. Blocks marked `ignore` are fragments.
RUST = {"", "no_run", "rust", "rust,no_run"}


def git(*arguments: str) -> str:
    return subprocess.check_output(["git", *arguments], cwd=ROOT, text=True)


def is_program(block: re.Match[str]) -> bool:
    if block["info"].startswith("python"):
        return "althing_ledger" in block["code"]
    return block["info"] in RUST


def programs_on(page: str) -> str:
    return "\n".join(block[0] for block in BLOCK.finditer(page) if is_program(block))


def released_files(commit: str) -> dict[Path, str]:
    """Each example whole, and of each page only the code blocks."""
    files = {}
    for name in git("ls-tree", "-r", "--name-only", commit).splitlines():
        if EXAMPLE.fullmatch(name):
            files[PROGRAMS / name] = git("show", f"{commit}:{name}")
        elif PAGE.fullmatch(name):
            files[PROGRAMS / name] = programs_on(git("show", f"{commit}:{name}"))
        elif FRONT_PAGE.fullmatch(name):
            comment = re.findall(r"^//! ?(.*\n)", git("show", f"{commit}:{name}"), re.M)
            files[PROGRAMS / f"{name}.md"] = programs_on("".join(comment))
    return {path: text for path, text in files.items() if text}


def latest_release(changelog: str) -> str:
    heading = re.search(r"^## .*, commit (\w+)\)$", changelog, re.M)
    if heading is None:
        sys.exit("CHANGELOG.md has no heading such as `## 0.1.11 (2027-01-05, commit 4a474ce)`")
    return heading[1]


def unreleased_upgrade_steps(changelog: str) -> str:
    for section in re.split(r"^## ", changelog, flags=re.M):
        if re.match(r"\S+ \(unreleased\)", section):
            steps = section.partition("### Before you upgrade\n")[2]
            return steps.partition("\n### ")[0]
    return ""


def unexplained_changes(released: dict[Path, str], steps: str) -> list[str]:
    """The files that were edited, added or deleted, and that no upgrade step names."""
    present = {path: path.read_text() for path in PROGRAMS.rglob("*") if path.is_file()}
    changed = [path for path in released.keys() | present.keys() if released.get(path) != present.get(path)]
    names = sorted(str(path.relative_to(ROOT)) for path in changed)
    return [name for name in names if name not in steps]


def write(released: dict[Path, str]) -> None:
    if PROGRAMS.exists():
        shutil.rmtree(PROGRAMS)
    for path, text in released.items():
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--write", action="store_true")
    arguments = parser.parse_args()
    changelog = (ROOT / "CHANGELOG.md").read_text()
    commit = latest_release(changelog)
    released = released_files(commit)
    if arguments.write:
        write(released)

    changes = unexplained_changes(released, unreleased_upgrade_steps(changelog))
    for name in changes:
        print(f"{name} differs from the release {commit}", file=sys.stderr)
    if changes:
        sys.exit(
            'Undo the change, or name the file under "Before you upgrade" in the unreleased section of CHANGELOG.md.\n'
            "After a release, run: python3 tests/released/freeze.py --write"
        )


if __name__ == "__main__":
    main()
