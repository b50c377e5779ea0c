"""Sets the machines' clocks, and converts between the history's monotonic times and Althing's timestamps."""

import math
import time
from collections.abc import Iterable
from datetime import date, datetime, timedelta, timezone

from deployment import Deployment
from installation import Installation
from scenario import Scenario

from plan import DAY

FORMAT = "%Y-%m-%dT%H:%M:%S.%f%z"

_EPOCH = time.time() - time.monotonic()


def wall_time(at: float) -> str:
    return datetime.fromtimestamp(at + _EPOCH, timezone.utc).strftime("%Y-%m-%dT%H:%M:%S.%fZ")


class Clocks:
    def __init__(self, scenario: Scenario, deployment: Deployment) -> None:
        self._scenario = scenario
        self._deployment = deployment
        self._jump = 0
        self._steps: dict[str, int] = {}
        self.jumped_at = math.inf

    def _ahead(self, member: str) -> float:
        return self._scenario.skew(member) + self._steps.get(member, 0)

    def set(self) -> None:
        for member in self._scenario.members:
            self._deployment[member].clock.set(self._jump + self._ahead(member))

    def set_auditors(self, auditor: Installation) -> None:
        if self._jump:
            auditor.environment |= auditor.clock.install()
            auditor.clock.set(self._jump + max(self._steps.values(), default=0))

    def jump_to_end_of_month(self, seconds: int) -> tuple[date, float]:
        """Sets all clocks forward to these seconds before a month begins. Returns its first day, and when it begins."""
        # A jump of over a day lets `true_time` tell the timestamps before it from those after it.
        month = (datetime.now(timezone.utc) + timedelta(days=2)).replace(day=28) + timedelta(days=4)
        midnight = datetime(month.year, month.month, 1, tzinfo=timezone.utc)
        self._jump = round(midnight.timestamp() - time.time()) - seconds
        self.jumped_at = time.monotonic()
        self.set()
        return midnight.date(), midnight.timestamp() - _EPOCH - self._jump

    def step(self, members: Iterable[str], seconds: int) -> None:
        """Sets some clocks forward. Afterwards, `true_time` is wrong for their earlier timestamps."""
        self._steps = dict.fromkeys(members, seconds)
        self.set()

    def timestamp(self, at: float, member: str) -> str:
        """What the member's clock shows at a time after its last change."""
        return wall_time(at + self._jump + self._ahead(member))

    def true_time(self, timestamp: str, member: str) -> float:
        """When the member's clock showed the timestamp."""
        at = datetime.strptime(timestamp, FORMAT).timestamp() - _EPOCH - self._ahead(member)
        return at - self._jump if at > time.monotonic() + DAY else at
