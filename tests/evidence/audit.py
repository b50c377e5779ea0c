"""Reads each member's copy as an auditor without keys, and the figures and confirmations that members give."""

import json
import time
from collections.abc import Iterator

import outputs
from client import request
from deployment import Deployment
from facts import Confirmation, Count, Decision, Shown, StatedLoss
from history import Event
from installation import Installation
from layout import HOST, Machine
from outputs import Figures, Record
from processes import SetupError
from scenario import Scenario
from times import true_time
from traffic import Traffic
from workloads import Mcp

from group import Group
from rules import MARGIN


class Audit:
    def __init__(self, scenario: Scenario, deployment: Deployment, group: Group, traffic: Traffic) -> None:
        self._scenario = scenario
        self._deployment = deployment
        self._calls = traffic.calls()
        self._names_by_digest: dict[str, str] = {}
        for workload in traffic.workloads:
            if isinstance(workload, Mcp):
                self._names_by_digest |= workload.names_by_digest

        entered = group.entry_times()
        self.decisions = [
            Decision(self._true_time(entered[proposal], HOST), proposal, intent.subject, intent.version)
            for proposal, intent in group.intents.items()
        ]
        self._grants = [decision for decision in self.decisions if decision.proposal in group.grants]
        self._assesses = False
        self._unresolved: dict[str, set[str]] = {}
        """For each member, the subjects with a violation since their last grant."""

    def _true_time(self, timestamp: str, member: str) -> float:
        return true_time(timestamp, self._scenario.skew(member))

    def read_copy(self, member: str) -> Iterator[Event]:
        auditor = self._deployment.add(Machine(f"auditor-{member}", member, "none"))
        self._deployment[member].must("records", "anchor")
        self._deployment[member].must("export", "--records", str(auditor.ledger))

        exported = _records(auditor, "export", "--member", member)
        yield from self._shown(member, exported)
        self._unresolved[member] = {record["subject"] for record in exported if self._is_unresolved(member, record)}

        verify = auditor.must("records", "verify", "--member", member)
        self._assesses = outputs.assesses(verify)
        for restore in verify.get("restores", []):
            since = self._true_time(restore["backup_at"], member)
            yield StatedLoss(since, self._true_time(restore["restored_at"], member), member)

        table = auditor.text("records", "export", "--member", member, "--format", "csv")
        yield from _counts(member, "export", outputs.of_records(exported))
        yield from _counts(member, "find", outputs.of_records(_records(auditor, "find")))
        yield from _counts(member, "CSV", outputs.of_records_csv(table))
        yield from _counts(member, "verify", outputs.of_verify(verify))
        yield from _counts(member, "copy's status", self._status_figures(auditor.run("status").json, member))
        if self._assesses and any(record["kind"] in outputs.CALL_KINDS for record in exported):
            report = auditor.text("report", "--since", "2020-01-01", "--out", "-")
            yield from _counts(member, "report", outputs.of_report(report))
            yield from _counts(member, "verify's older fields", outputs.of_released_fields(verify))

    def _shown(self, member: str, records: list[Record]) -> Iterator[Shown]:
        runs = set()
        for record in records:
            if record["kind"] in outputs.CALL_KINDS:
                digest = json.loads(record["output"]).get("arguments_sha256") if "tool" in record else None
                call = self._names_by_digest.get(digest or "", record.get("request"))
            elif outputs.is_start(record):
                # After a crash, a start may be recorded again under the same id.
                run = outputs.event_of(record)["run"]
                if run in runs:
                    continue
                runs.add(run)
                call = self._start_at(member, self._true_time(record["happened_at"], member))
            else:
                continue
            recorded = self._true_time(record["recorded_at"], member)
            yield Shown(recorded, member, record["record"], call, outputs.assessment_of(record))

    def _start_at(self, member: str, at: float) -> str | None:
        """A start's record names no request, but a member's wrappers run one after the other."""
        earlier = [call for call in self._calls if call.entrance == "run" and call.member == member and call.at <= at]
        return max(earlier, key=lambda call: call.at).id if earlier else None

    def _is_unresolved(self, member: str, record: Record) -> bool:
        if record["kind"] not in outputs.CALL_KINDS or outputs.assessment_of(record) != "not_allowed":
            return False
        granted = max(grant.at for grant in self._grants if grant.subject == record["subject"])
        return self._true_time(record["happened_at"], member) > granted + MARGIN

    def _status_figures(self, status: Record, member: str) -> Figures:
        return outputs.of_status(status, self._unresolved[member], self._assesses)

    def read_installation(self, member: str) -> Iterator[Count]:
        """These outputs keep running totals, whereas a copy is counted from its first record."""
        installation = self._deployment[member]
        yield from _counts(member, "status", self._status_figures(installation.run("status").json, member))
        if installation.machine.has_server:
            status = json.loads(self._get(member, "/v1/status"))
            yield from _counts(member, "/v1/status", self._status_figures(status, member))
            yield from _counts(member, "/uses.csv", outputs.of_uses_csv(self._get(member, "/uses.csv")))
            yield from _counts(member, "/metrics", outputs.of_metrics(self._get(member, "/metrics"), self._assesses))

    def _get(self, member: str, path: str) -> str:
        body = request(self._deployment, member, path)
        if body is None:
            raise SetupError(f"the server on {member} did not give {path}")
        return body

    def read_confirmations(self) -> Iterator[Confirmation]:
        """Only a member that says that everything has stopped, or that nothing ran, states an end."""
        stops = {decision.proposal: decision for decision in self.decisions if decision.version is None}
        for listed in self._deployment[HOST].run("status").json["confirmations"]:
            if listed["proposal"] not in stops:
                continue
            stop = stops[listed["proposal"]]
            for each in listed["members"]:
                member = each["member"]
                if each["outcome"] == "nothing-running":
                    yield Confirmation(stop.at, member, stop.proposal)
                elif each["outcome"] == "stopped" and not each["declared"]:
                    end = self._true_time(each["last_stopped_at"], member)
                    if each["within_ms"] is not None:
                        end = min(end, stop.at + each["within_ms"] / 1000)
                    yield Confirmation(end, member, stop.proposal)


def _records(auditor: Installation, *words: str) -> list[Record]:
    return [json.loads(line) for line in auditor.text("records", *words).splitlines()]


def _counts(member: str, output: str, figures: Figures) -> Iterator[Count]:
    now = time.monotonic()
    for name, value in figures.items():
        yield Count(now, member, output, name, value)
