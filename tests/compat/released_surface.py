"""Reads and extends the two files that hold the surface of all releases.

Each release appends its new lines, and `SURFACE_SUMS` notes the file's length and checksum at that point. A release
therefore changes no line of any file, and `.ci/compat frozen` can still tell what the earlier ones wrote.
"""

import hashlib
from collections.abc import Iterable

from support.program import ROOT

DIRECTORY = ROOT / "tests/golden"
SUMS = DIRECTORY / "SURFACE_SUMS"
PROGRAM = "surface.txt"
CLUSTER = "cluster-surface.txt"


def lengths(file: str) -> dict[str, int]:
    """The number of lines that a file had after each release that froze it."""
    rows = (line.split() for line in SUMS.read_text().splitlines())
    return {release: int(length) for _, length, name, release in rows if name == file}


def read(file: str) -> list[str]:
    return (DIRECTORY / file).read_text().splitlines()


def up_to(file: str, release: str) -> list[str]:
    """The lines of a release and of all earlier ones."""
    return read(file)[: lengths(file)[release]]


def add(file: str, release: str, facts: Iterable[str]) -> None:
    assert release not in lengths(file), f"{file} already has {release}"
    path = DIRECTORY / file
    new = sorted(set(facts) - set(read(file)))
    with path.open("a") as surface:
        surface.writelines(f"{line}\n" for line in new)
    with SUMS.open("a") as sums:
        sums.write(f"{hashlib.sha256(path.read_bytes()).hexdigest()}  {len(read(file))}  {file}  {release}\n")
