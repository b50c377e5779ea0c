"""Importing this makes the modules of tests/stops importable. No module here may have the name of one of those."""

import sys
from pathlib import Path

DIRECTORY = Path(__file__).resolve().parents[1] / "stops"

sys.path.append(str(DIRECTORY))
