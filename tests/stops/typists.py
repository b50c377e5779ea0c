"""Members who each say stop once, in their own words. Nobody repeats a command."""

import time
from collections.abc import Callable

from deployment import SUBJECT, Deployment
from history import Command, Signed
from oracle import HANG, SETTLE, SPREAD, acknowledgement
from terminal import Terminal

from plan import Wording


class Typists:
    def __init__(self, deployment: Deployment) -> None:
        self._deployment = deployment
        self._history = deployment.history
        self._words = dict(zip(deployment.plan.signers, deployment.plan.words, strict=False))
        self._open: dict[str, Terminal] = {}

    def _command(self, wording: Wording) -> list[str]:
        reason = ["--reason", "Unsafe"]
        approval = ["--title", "Unsafe", "--approve"]
        revoke = f"revoke-{self._deployment.plan.subject_kind}"
        return {
            "stop": ["stop", SUBJECT, *reason],
            "freeze": ["stop", SUBJECT, "--freeze", *reason],
            "revoke": ["stop", SUBJECT, "--revoke", *reason],
            "freeze-everything": ["stop", "*", *reason],
            "freeze-for-a-day": ["propose", "emergency-freeze", SUBJECT, "--duration", "1d", *approval],
            "revoke-the-grant": ["propose", revoke, SUBJECT, "--grant", self._deployment.grants[SUBJECT], *approval],
            "vote": ["vote", SUBJECT, "approve"],
        }[wording]

    def type(self, signer: str, key: str, before_signing: Callable[[], None] | None = None) -> None:
        """Returns when the command has ended, or has begun to wait for the ledger."""
        words = self._command(self._words[signer])
        terminal = self._deployment[signer].type(*words, "--as", key, before_signing=before_signing)
        self._open[signer] = terminal
        while terminal.process.poll() is None and not terminal.is_waiting:
            if time.monotonic() > terminal.began + HANG:
                self._close(signer)
                return
            time.sleep(0.1)
        self._collect()

    def wait_for_acknowledgement(self) -> None:
        deadline = time.monotonic() + SPREAD
        while self._open and not acknowledgement(self._history) and time.monotonic() < deadline:
            time.sleep(1)
            self._collect()

    def finish(self) -> None:
        """Once the faults have ended, a command that goes on waiting hangs."""
        deadline = time.monotonic() + SETTLE
        while self._open and time.monotonic() < deadline:
            time.sleep(1)
            self._collect()
        for signer in list(self._open):
            self._close(signer)

    def _collect(self) -> None:
        for signer, terminal in list(self._open.items()):
            if terminal.process.poll() is not None:
                self._close(signer)
            elif not acknowledgement(self._history) and self._deployment.denies_at(signer):
                # It waits to deliver the deciding ballot, or has accepted a freeze and waits for its own revocation.
                self._history.append(Signed(time.monotonic(), signer, True))

    def _close(self, signer: str) -> None:
        terminal = self._open.pop(signer)
        code = terminal.process.poll()
        words = self._command(self._words[signer])
        self._history.append(Command(terminal.began, time.monotonic(), signer, " ".join(words), code))
        is_acknowledged = (words[0] == "stop" and code == 0) or self._deployment.denies_at(signer)
        # Whatever its exit code, a command must not end by itself while its ballot is stranded.
        has_left = is_acknowledged and code is not None
        signed = Signed(time.monotonic(), signer, is_acknowledged, names_obstacle=True, is_last_command=has_left)
        self._history.append(signed)
