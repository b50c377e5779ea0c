import os

import pytest
from support.program import ALTHING, ROOT


@pytest.fixture
def home(tmp_path, monkeypatch):
    """An empty home and working directory, so that no program sees another's ledger, keys or state."""
    for name in list(os.environ):
        if name.startswith(("ALTHING", "XDG_")):
            monkeypatch.delenv(name)
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/althing").symlink_to(ALTHING)
    monkeypatch.setenv("PATH", f"{tmp_path / 'bin'}:{os.environ['PATH']}")
    monkeypatch.setenv("PYTHONPATH", str(ROOT / "crates/python"))
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.chdir(tmp_path)
    return tmp_path
