"""A release's key that signs through a program still signs."""

import shutil
from pathlib import Path

import tour
from machine import WRITTEN, Machine, clock_at, fixtures_named


def signer(program: Path, work: Path, saved: Path) -> None:
    """The only member's voting key is not among its files."""
    host = Machine(program, work / "signer", clock_at(WRITTEN))
    tour.import_with_signer(host, "ada")
    host.run("key show ada --out ada.json")
    host.run("init --name Clinic --founder ada.json")
    tour.decide(host, f"authorize-model {tour.MODEL}")
    # The script names this machine's Python.
    shutil.copytree(host.home, saved / "signer", ignore=shutil.ignore_patterns("ada"))


restored = fixtures_named("signer")


def test_a_key_signs_through_its_stored_program(restored):
    host = restored("signer")
    revocation = f"revoke-model {tour.MODEL}"
    assert host.run(f"propose {revocation} --title Title", 1)["error"]["code"] == "key.signer"

    tour.write_signer(host, "ada")
    tour.decide(host, revocation)
    assert host.run(tour.CHECK, 3)["reason"] == "revoked"
