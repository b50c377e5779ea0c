"""The file list of a folder that a release approved still has its effect."""

from pathlib import Path

import tour
from machine import fixtures_named, save


def file_list(program: Path, work: Path, saved: Path) -> None:
    """The ledger lists the two files of an approved folder."""
    host = tour.found_alone(program, work / "lister")
    tour.approve_folder(host)
    save(saved, lister=host)


restored = fixtures_named("models")


def test_a_denial_names_the_file_that_differs_from_the_approved_list(restored):
    host = restored("lister")
    host.run(tour.CHECK_FOLDER)

    (host.home / "model/weights.bin").write_text("other")
    assert host.run(tour.CHECK_FOLDER, 3)["file_mismatch"]["changed"] == ["weights.bin"]
