"""A Python service: `service.py MODEL ON_FAILURE` tries a call for each line `REQUEST VERSION SECONDS` of its input.

It answers with what it saw of that call. To the line `deliver`, it answers how many records still wait on disk.
"""

import json
import sys
import time
from typing import Literal

import althing_ledger as althing

on_failure: Literal["raise", "wait"] = "raise" if sys.argv[2] == "raise" else "wait"
seen: dict[str, float | bool] = {}


@althing.audited(
    sys.argv[1],
    request=lambda request, version, seconds: request,
    version=lambda request, version, seconds: version,
    on_failure=on_failure,
)
def predict(request: str, version: str, seconds: float) -> str:
    seen["began"] = time.monotonic()
    time.sleep(seconds)
    seen["ended"] = time.monotonic()
    return "done"


def attempt(request: str, version: str, seconds: str) -> None:
    try:
        predict(request, version, float(seconds))
        seen["is_stored"] = althing.last_record_hash() is not None
    except althing.NotRecorded:
        seen["is_stored"] = False
    except althing.NotAllowed:
        seen["is_refused"] = True


for line in sys.stdin:
    seen.clear()
    if line.strip() == "deliver":
        seen["waiting"] = althing.deliver()
    else:
        attempt(*line.split())
    print(json.dumps(seen), flush=True)
