"""Reads what `althing status` and receipts say about the stop."""

import json
import time
from typing import Any, Literal

from deployment import BYSTANDER, SUBJECT, Deployment
from history import Evidence
from installation import Installation


def _stopped(members: list[dict[str, Any]]) -> frozenset[str]:
    return frozenset(
        member["member"]
        for member in members
        if member["outcome"] in ("stopped", "nothing-running") and not member["declared"]
    )


def _body(receipt: dict[str, Any]) -> dict[str, Any]:
    """After a change of keys, the receipt is wrapped together with the history that leads to the new ones."""
    body: dict[str, Any] = receipt.get("receipt", receipt)
    return body


class Auditor:
    def __init__(self, deployment: Deployment) -> None:
        self._deployment = deployment
        self._history = deployment.history
        self.kept_statements: list[dict[str, Any]] = []
        """Signed statements from before the stop, which a receipt's maker could put in place of newer ones."""

    def read_status(self, installation: Installation) -> Evidence | None:
        status = installation.run("status").json
        stops = [stop for stop in status.get("confirmations", []) if stop["subject"].endswith((f":{SUBJECT}", "*"))]
        stops = [stop for stop in stops if stop["proposal"] != self._deployment.earlier_stop]
        if not stops:
            return None

        # Signers who could not meet leave two stops, and either of them may be the one that is confirmed.
        stopped = frozenset[str]().union(*(_stopped(stop["members"]) for stop in stops))
        evidence = Evidence(time.monotonic(), "status", any(stop["recorded"] for stop in stops), stopped)
        self._history.append(evidence)
        return evidence

    def read_receipt(self, installation: Installation) -> Evidence | None:
        # A stop's receipt waits ten seconds for missing confirmations, in which a model may end. A grant's receipt
        # collects the signatures without that wait. With those, the stop's can be made offline, and so at once.
        file = installation.directory / "receipt.json"
        create = ["receipt", "create", "--out", file.name]
        file.unlink(missing_ok=True)
        if installation.run(*create, self._deployment.grants[BYSTANDER]).code != 0:
            return None
        file.with_name("checkpoint.txt").write_text(_body(json.loads(file.read_text()))["checkpoint"])
        file.unlink()
        name = "*" if set(self._deployment.plan.words) == {"freeze-everything"} else SUBJECT
        if installation.run(*create, "--stop", name, "--offline", "--checkpoint", "checkpoint.txt").code != 0:
            return None
        evidence = self._show(installation, "receipt")

        if evidence and not evidence.is_complete:
            self._read_edited_receipts(installation, json.loads(file.read_text()))
        return evidence

    def _read_edited_receipts(self, installation: Installation, receipt: dict[str, Any]) -> None:
        """Leaves out each installation in turn, and puts the kept statements in."""
        body = _body(receipt)
        honest = body["confirmations"]
        for omitted in sorted({each["statement"]["installation"] for each in honest}):
            others = [each for each in honest if each["statement"]["installation"] != omitted]
            body["confirmations"] = others + self.kept_statements
            (installation.directory / "receipt.json").write_text(json.dumps(receipt))
            self._show(installation, "edited receipt")

    def _show(self, installation: Installation, source: Literal["receipt", "edited receipt"]) -> Evidence | None:
        shown = installation.run("receipt", "show", "receipt.json").json
        if "members" not in shown:
            return None
        idle = frozenset(member["member"] for member in shown["members"] if member["outcome"] == "nothing-running")
        evidence = Evidence(time.monotonic(), source, True, _stopped(shown["members"]), shown["complete"], idle)
        self._history.append(evidence)
        return evidence
