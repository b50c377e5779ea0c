"""Reads each member's copy as an auditor without keys, and the figures and confirmations that members give."""

import json
import time
from collections import Counter
from collections.abc import Iterator
from functools import cache

import outputs
from client import request
from deployment import Deployment
from facts import Call, Confirmation, Count, Decision, RevokedStatus, Shown, StatedLoss, Unconfirmed
from history import Event
from installation import Installation
from layout import HOST, Machine
from outputs import Figures, Record
from processes import SetupError
from times import Clocks
from workloads import Workload

from group import WORKER, Group, tool

EVERYONE = "all members"


@cache
def group_option(deployment: Deployment) -> tuple[str, ...]:
    """What `verify` and `report` need for a copy."""
    return ("--group", deployment[HOST].must("verify")["ledger"])


def copy_for_auditor(deployment: Deployment, clocks: Clocks, member: str) -> Installation:
    name = f"auditor-{member}"
    earlier = sum(each.startswith(name) for each in deployment.installations)
    auditor = deployment.add(Machine(f"{name}{earlier}", member, "none"))
    clocks.set_auditors(auditor)
    deployment[member].must("export", "--records", str(auditor.ledger))
    return auditor


class Audit:
    def __init__(self, deployment: Deployment, clocks: Clocks, group: Group, workloads: list[Workload]) -> None:
        self._deployment = deployment
        self._clocks = clocks
        self._calls: list[Call] = []
        self._names_by_digest: dict[str, str] = {}
        for workload in workloads:
            self._calls += workload.calls.values()
            self._names_by_digest |= workload.names_by_digest

        self.decisions = group.decisions(clocks)
        self._grants = [decision for decision in self.decisions if decision.proposal in group.grants]
        self._subjects = {decision.subject for decision in self.decisions}
        self._auditors: list[Installation] = []
        self._sum: Counter[str] = Counter()

    def read_copy(self, member: str) -> Iterator[Event]:
        auditor = copy_for_auditor(self._deployment, self._clocks, member)
        self._auditors.append(auditor)
        exported = _records(auditor, "export", "--member", member)
        yield from self._shown(member, exported)
        listed = [record["subject"] for record in exported if self._is_listed(record)]
        violations = {outputs.violations_of(subject): listed.count(subject) for subject in self._subjects}
        yield from _counts(member, "export", violations)

        verify = auditor.must("records", "verify", "--member", member)
        for restore in verify.get("restores", []):
            since = self._clocks.true_time(restore["backup_at"], member)
            yield StatedLoss(since, self._clocks.true_time(restore["restored_at"], member), member)

        table = auditor.text("records", "export", "--member", member, "--format", "csv")
        yield from _counts(member, "export", outputs.of_records(exported))
        self._sum.update(outputs.of_records(exported))
        yield from _counts(member, "find", outputs.of_records(_records(auditor, "find")))
        yield from _counts(member, "CSV", outputs.of_records_csv(table))
        yield from _counts(member, "verify", outputs.of_verify(verify))
        yield from _counts(member, "copy's status", self._status_figures(auditor.run("status").json))
        if any(record["kind"] in outputs.CALL_KINDS for record in exported):
            report = auditor.text("report", *group_option(self._deployment), "--since", "2020-01-01", "--out", "-")
            yield from _counts(member, "report", outputs.of_report(report))
            yield from _counts(member, "verify's older fields", outputs.of_released_fields(verify))

    def read_all_copies(self) -> Iterator[Count]:
        """The copies that have been read, in one audit. Its figures have to be the sums of theirs."""
        group = group_option(self._deployment)
        auditor, *others = self._auditors
        copies = [*group, *(word for other in others for word in ("--also", str(other.ledger)))]
        report = auditor.text("report", *copies, "--since", "2020-01-01", "--out", "-")
        yield from _counts(EVERYONE, "the members' exports", dict(self._sum))
        yield from _counts(EVERYONE, "the merged verify", outputs.of_logs(auditor.must("verify", *copies)))
        yield from _counts(EVERYONE, "the merged report", outputs.of_report(report))

    def _shown(self, member: str, records: list[Record]) -> Iterator[Shown]:
        runs = set()
        for record in records:
            if record["kind"] in outputs.CALL_KINDS:
                digest = json.loads(record["output"])["arguments_sha256"] if "tool" in record else record.get("input")
                call = self._names_by_digest.get(digest or "", record.get("request"))
            elif outputs.is_start(record):
                # After a crash, a start may be recorded again under the same id.
                run = outputs.event_of(record)["run"]
                if run in runs:
                    continue
                runs.add(run)
                call = self._start_at(member, self._clocks.true_time(record["happened_at"], member))
            else:
                continue
            yield Shown(
                self._clocks.true_time(record["recorded_at"], member),
                member,
                record["record"],
                call,
                outputs.assessment_of(record),
                self._dated(record),
                is_local=not {"blocked", "unavailable"}.isdisjoint(record.get("marks", [])),
                content=outputs.content_of(record),
            )

    def _dated(self, record: Record) -> float:
        return self._clocks.true_time(record.get("happened_at") or record["recorded_at"], HOST)

    def _start_at(self, member: str, at: float) -> str | None:
        """A start's record names no request, but a member's wrappers run one after the other."""
        earlier = [call for call in self._calls if call.entrance == "run" and call.member == member and call.at <= at]
        return max(earlier, key=lambda call: call.at).id if earlier else None

    def _is_listed(self, record: Record) -> bool:
        """A status lists a violation until a later grant would have allowed that call. No grant outweighs a freeze."""
        if record["kind"] not in outputs.CALL_KINDS or outputs.assessment_of(record) != "not_allowed":
            return False
        if record["judgement"]["reason"] == "frozen":
            return True
        for grant in self._grants:
            is_later = grant.subject == record["subject"] and grant.at > self._dated(record)
            if is_later and grant.version is not None and _is_version(record, grant.version):
                return False
        return True

    def _status_figures(self, status: Record) -> Figures:
        return outputs.of_status(status, self._subjects)

    def read_installation(self, member: str) -> Iterator[Event]:
        """These outputs keep running totals, whereas a copy is counted from its first record."""
        installation = self._deployment[member]
        yield from _counts(member, "status", self._status_figures(installation.run("status").json))
        items = [item["kind"] for item in installation.run("status", WORKER).json.get("attention", [])]
        yield RevokedStatus(time.monotonic(), member, WORKER, "revoked_work" in items)
        if installation.machine.has_server:
            status = json.loads(self._get(member, "/v1/status"))
            yield from _counts(member, "/v1/status", self._status_figures(status))
            yield from _counts(member, "/uses.csv", outputs.of_uses_csv(self._get(member, "/uses.csv")))
            yield from _counts(member, "/metrics", outputs.of_metrics(self._get(member, "/metrics")))

    def _get(self, member: str, path: str) -> str:
        body = request(self._deployment, member, path)
        if body is None:
            raise SetupError(f"the server on {member} did not give {path}")
        return body


def read_confirmations(
    deployment: Deployment, clocks: Clocks, decisions: list[Decision]
) -> Iterator[Confirmation | Unconfirmed]:
    """Only a member that says that everything has stopped, or that nothing ran, states an end."""
    stops = {decision.proposal: decision for decision in decisions if decision.version is None}
    for listed in deployment[HOST].run("status").json["confirmations"]:
        if listed["proposal"] not in stops:
            continue
        stop = stops[listed["proposal"]]
        for each in listed["members"]:
            member = each["member"]
            if each["outcome"] == "nothing-running":
                yield Confirmation(stop.at, member, stop.proposal, is_idle=True)
            elif each["outcome"] in ("still-running", "unconfirmed"):
                yield Unconfirmed(time.monotonic(), member, stop.proposal, each["outcome"] == "still-running")
            elif each["outcome"] == "stopped" and not each["declared"]:
                end = clocks.true_time(each["last_stopped_at"], member)
                if each["within_ms"] is not None:
                    end = min(end, stop.at + each["within_ms"] / 1000)
                yield Confirmation(end, member, stop.proposal)


def _is_version(record: Record, version: int) -> bool:
    return record.get("tool") == tool(version) or record.get("version") == str(version)


def _records(auditor: Installation, *words: str) -> list[Record]:
    return [json.loads(line) for line in auditor.text("records", *words).splitlines()]


def _counts(member: str, output: str, figures: Figures) -> Iterator[Count]:
    now = time.monotonic()
    for name, value in figures.items():
        yield Count(now, member, output, name, value)
