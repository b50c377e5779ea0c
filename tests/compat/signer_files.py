"""Makes a release store a key that signs through a program. `test_signer_files.py` reads it."""

import shutil
from pathlib import Path

import tour
from machine import WRITTEN, Machine, clock_at


def signer(program: Path, work: Path, saved: Path) -> None:
    """The only member's voting key is not among its files."""
    host = Machine(program, work / "signer", clock_at(WRITTEN))
    tour.import_with_signer(host, "ada")
    host.run("key show ada --out ada.json")
    host.run("init --name Clinic --founder ada.json")
    tour.decide(host, f"authorize-model {tour.MODEL}")
    # The script names this machine's Python.
    shutil.copytree(host.home, saved / "signer", ignore=shutil.ignore_patterns("ada"))
