"""The files that `folder_files.py` had a release write still have their effect."""

import tour
from machine import fixtures_named

restored = fixtures_named("models")


def test_a_denial_names_the_file_that_differs_from_the_approved_list(restored):
    host = restored("lister")
    host.run(tour.CHECK_FOLDER)

    (host.home / "model/weights.bin").write_text("other")
    assert host.run(tour.CHECK_FOLDER, 3)["file_mismatch"]["changed"] == ["weights.bin"]
