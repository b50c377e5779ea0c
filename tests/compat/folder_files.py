"""Makes a release approve a folder with its file list. `test_folder_files.py` reads the list."""

from pathlib import Path

import tour
from backup_files import found_alone
from stop_files import save


def file_list(program: Path, work: Path, saved: Path) -> None:
    """The ledger lists the two files of an approved folder."""
    host = found_alone(program, work / "lister")
    tour.approve_folder(host)
    save(saved, lister=host)
