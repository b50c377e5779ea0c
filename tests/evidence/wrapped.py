"""A model under `althing run`, whose own log tells when it lived."""

import math
import time
from collections.abc import Sequence

import processes
from entrances import PROGRAMS, PYTHON
from facts import Process
from installation import Installation
from oracle import HANG

STAY = 60
"""The seconds for which a wrapper may stay, to confirm a stop once a silent wrapper's lease has expired."""


class WrappedModel:
    def __init__(
        self,
        installation: Installation,
        name: str,
        subject: str,
        version: int,
        options: Sequence[str],
        ignores_sigterm: bool = False,
        settings: dict[str, str | None] | None = None,
    ) -> None:
        """Returns once the model runs, or its wrapper has refused it."""
        self._member = installation.name
        self._subject = subject
        self._version = version
        self._life = installation.directory / f"{name}.life"
        self._life.touch()
        self._launched = time.monotonic()
        self._over_by = math.inf

        model = [*PYTHON, str(PROGRAMS / "model.py"), str(self._life)]
        if ignores_sigterm:
            model = ["sh", "-c", "trap '' TERM; exec \"$@\"", "sh", *model]
        command = [installation.althing, "run", subject, *options, "--", *model]
        self._wrapper = installation.start("run", command, settings)
        processes.wait_for(f"{name} to start or fail", lambda: self._beats() or not self.is_running())

    def _beats(self) -> list[float]:
        return [float(line.split()[1]) for line in self._life.read_text().split("\n")[:-1]]

    def is_running(self) -> bool:
        return self._wrapper.poll() is None

    def end(self) -> None:
        """Ends the model, unless it has ended, so that its wrapper sees that."""
        if self.is_running():
            processes.kill([int(self._life.read_text().split()[0])])
        self.wait()

    def kill_with_wrapper(self) -> None:
        if self.is_running():
            processes.kill(processes.family(self._wrapper.pid))
        self.wait()

    def wait(self) -> None:
        self._wrapper.wait(HANG + STAY)
        self._over_by = min(self._over_by, time.monotonic())

    def process(self) -> Process:
        beats = self._beats()
        began = beats[0] if beats else None
        seen = beats[-1] if beats else self._launched
        return Process(self._launched, self._member, self._subject, self._version, began, seen, self._over_by)
