"""Converts between the history's monotonic times and Althing's timestamps."""

import time
from datetime import datetime, timezone

FORMAT = "%Y-%m-%dT%H:%M:%S.%f%z"

_EPOCH = time.time() - time.monotonic()


def wall_time(at: float) -> str:
    return datetime.fromtimestamp(at + _EPOCH, timezone.utc).strftime("%Y-%m-%dT%H:%M:%S.%fZ")


def true_time(timestamp: str, skew: float) -> float:
    """When a clock that is `skew` seconds ahead showed the timestamp."""
    return datetime.strptime(timestamp, FORMAT).timestamp() - _EPOCH - skew
