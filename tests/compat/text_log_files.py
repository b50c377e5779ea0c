"""Makes a release import a plain-text log, and refuse a batch of spans. `test_text_log_files.py` reads the result."""

from pathlib import Path

import tour
from backup_files import found_alone
from machine import clock_at
from stop_files import save

MAPPING_FILE = f"{tour.LEDGER}/mappings/text.toml"
MAPPING = r"""version = 1
pattern = '^(?<at>\S+) call (?<call>\S+) to (?<engine>\S+)$'
time = "at"
timezone = "UTC"
model = "engine"
request = "call"
"""


def line(time: str, request: str) -> str:
    return f"{time} call {request} to {tour.MODEL}\n"


def text_log(program: Path, work: Path, saved: Path) -> None:
    """One call has only a date, and the model was approved during that day."""
    host = found_alone(program, work / "importer")
    host.env = clock_at("2025-02-01T02:00:00Z")
    (host.home / MAPPING_FILE).parent.mkdir()
    (host.home / MAPPING_FILE).write_text(MAPPING)
    log = line("2025-02-01T01:30:00Z", "exact") + line("2025-02-01", "coarse")
    host.run(f"record prediction --mapping {MAPPING_FILE} --lenient", stdin=log)

    with host.serve() as server:
        server.ask("/v1/traces", {"resourceSpans": "malformed"}, status=400)
    save(saved, importer=host)
