"""Makes a release import logs with a mapping, and retract one. `test_import_files.py` reads the result."""

import json
from pathlib import Path

import tour
from backup_files import found_alone
from machine import clock_at
from stop_files import save

MAPPING_FILE = f"{tour.LEDGER}/mappings/gateway.toml"
MAPPING = f"""\
version = 1
time = "at"
model = "engine"
request = "call"
person = "caller"
drop = ["note"]

[names]
ward = "{tour.MODEL}"
shadow = "unapproved"
"""


def call(request: str, engine: str | None) -> dict:
    """A row that only the mapping makes readable."""
    return {"at": "2025-02-01T01:30:00Z", "call": request, "engine": engine, "caller": "kept", "note": "private"}


def imports(program: Path, work: Path, saved: Path) -> None:
    """One log had an allowed, a denied and an unjudged call. Another had a denied call, and was retracted."""
    host = found_alone(program, work / "importer")
    host.env = clock_at("2025-02-01T02:00:00Z")
    (host.home / MAPPING_FILE).parent.mkdir()
    (host.home / MAPPING_FILE).write_text(MAPPING)
    logs = {
        "right.jsonl": [call("allowed", "ward"), call("denied", "shadow"), call("nameless", None)],
        "wrong.jsonl": [call("mistaken", "shadow")],
    }
    for name, calls in logs.items():
        (host.home / name).write_text("".join(json.dumps(row) + "\n" for row in calls))
        host.run(f"record prediction {name} --mapping {MAPPING_FILE} --lenient")
    host.run("records retract 4-4 --reason Mistake")
    save(saved, importer=host)
