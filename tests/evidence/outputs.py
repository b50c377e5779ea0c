"""Turns each of Althing's outputs into figures with common names."""

import csv
import io
import json
import re
from collections import Counter
from contextlib import suppress
from typing import Any, get_args

from facts import Assessment, Content, Overrun, Row

Figures = dict[str, int]
Record = dict[str, Any]

ASSESSMENTS: dict[str, Assessment] = {name.replace("_", "-"): name for name in get_args(Assessment)}
"""By their spelling in a record."""

CALL_KINDS = ("prediction", "action")
GAPS = ("lost", "missing", "pruned", "skipped")


def event_of(record: Record) -> Record:
    event: Record = json.loads(record["output"]) if "event" in record.get("marks", []) else {}
    return event


def is_start(record: Record) -> bool:
    event = event_of(record)
    return event.get("event") == "started" and event.get("detail") == "run"


def assessment_of(record: Record) -> Assessment:
    return ASSESSMENTS[record["assessment"]]


def content_of(record: Record) -> Content:
    """A stream's output is the list of its chunks."""
    with suppress(ValueError):
        output = json.loads(record.get("output", ""))
        if isinstance(output, list):
            return Content(record.get("input"), tuple(output))
    return Content(record.get("input"))


def _of_reason(reason: str) -> Assessment:
    if reason == "granted":
        return "allowed"
    return ASSESSMENTS.get(reason, "not_allowed")


def _tally(what: str, counts: Counter[Assessment]) -> Figures:
    return {f"{what} {assessment}": counts[assessment] for assessment in ASSESSMENTS.values()}


def _of_calls(counts: Counter[Assessment]) -> Figures:
    uses = counts["allowed"] + counts["not_allowed"] + counts["after_stop"]
    return _tally("calls", counts) | {"uses": uses}


def of_records(records: list[Record]) -> Figures:
    """For `records find` and `records export`."""
    calls = [record for record in records if record["kind"] in CALL_KINDS]
    starts = [record for record in records if is_start(record)]
    return _of_calls(Counter(map(assessment_of, calls))) | _tally("starts", Counter(map(assessment_of, starts)))


def violations_of(subject: str) -> str:
    return f"listed violations of {subject}"


def of_records_csv(text: str) -> Figures:
    calls: Counter[Assessment] = Counter()
    starts: Counter[Assessment] = Counter()
    for row in csv.DictReader(io.StringIO(text)):
        if row["kind"] in CALL_KINDS:
            calls[assessment_of(row)] += 1
        elif row.get("output.event") == "started" and row.get("output.detail") == "run":
            starts[assessment_of(row)] += 1
    return _of_calls(calls) | _tally("starts", starts)


def of_uses_csv(text: str) -> Figures:
    calls: Counter[Assessment] = Counter()
    for row in csv.DictReader(io.StringIO(text)):
        calls[_of_reason(row["answer"])] += int(row["uses"])
    return _of_calls(calls)


def _of_completeness(output: Record) -> Figures:
    return {f"records {gap}": output["completeness"][gap] for gap in GAPS}


def of_verify(verify: Record) -> Figures:
    figures = _of_completeness(verify)
    for what in ("calls", "starts"):
        figures |= {f"{what} {assessment}": verify[what][assessment] for assessment in ASSESSMENTS.values()}
    return figures


def of_logs(verify: Record) -> Figures:
    """For `althing verify` on several copies."""
    figures: Counter[str] = Counter()
    for log in verify["copy"]["logs"]:
        for what in ("calls", "starts"):
            counts = log[what] or {}
            figures.update({f"{what} {assessment}": counts.get(assessment, 0) for assessment in ASSESSMENTS.values()})
    return dict(figures)


def of_released_fields(verify: Record) -> Figures:
    """Two fields of `records verify` that it gave before it had assessments, and that have to match those."""
    return {"calls after_stop": verify["recalled"], "calls unjudged": verify["unjudged"]}


def of_status(status: Record, subjects: set[str]) -> Figures:
    figures = _of_completeness(status) | {violations_of(subject): 0 for subject in subjects}
    figures |= {violations_of(each["name"]): each["uses"] for each in status["unauthorized"]}
    figures["listed violations"] = sum(each["uses"] for each in status["unauthorized"])
    figures["calls unjudged"] = sum(each["calls"] for each in status["unjudged"])
    for what in ("calls", "starts"):
        figures[f"{what} after_stop"] = sum(each[what] for each in status["after_stop"])
    return figures


def of_metrics(text: str) -> Figures:
    names = {
        "althing_unauthorized_uses": "listed violations",
        "althing_unjudged_calls": "calls unjudged",
        "althing_calls_after_stop": "calls after_stop",
    }
    samples = dict(re.findall(r"^(\w+) (\d+)$", text, re.MULTILINE))
    return {name: int(samples[metric]) for metric, name in names.items()}


def of_report(html: str) -> Figures:
    (totals,) = re.findall(r'<[^>]* id="use-totals"[^>]*>', html)
    values = dict(re.findall(r'data-([a-z-]+)="(\d+)"', totals))
    names = {"uses": "uses", "not-allowed": "calls not_allowed", "after-stop": "calls after_stop"}
    return {name: int(values[attribute]) for attribute, name in names.items()}


def _process_rows(html: str) -> list[dict[str, str]]:
    """The data attributes of each row in the report's table of processes, and of the elements in that row."""
    rows = re.findall(r"<tr [^>]*data-process=.*?</tr>", html, re.DOTALL)
    return [dict(re.findall(r'data-([a-z-]+)="([^"]*)"', row)) for row in rows]


def rows_of_report(html: str) -> tuple[Row, ...]:
    rows = _process_rows(html)
    return tuple(Row(row["process"], int(row.get("ran", 0)), tuple(row.get("grants", "").split())) for row in rows)


def overruns_of_report(html: str) -> tuple[Overrun, ...]:
    rows = [row for row in _process_rows(html) if "delay-ms" in row]
    return tuple(Overrun(row["process"], int(row["delay-ms"]) / 1000) for row in rows)


def overruns_of_verify(verify: Record) -> tuple[Overrun, ...]:
    """For `althing verify` on a copy."""
    findings = [each for each in verify["copy"]["findings"] if each["kind"] == "ran_after_stop"]
    return tuple(Overrun(each["name"], each["delay_ms"] / 1000, each["count"]) for each in findings)


def late_starts_of_verify(verify: Record, subject: str) -> int:
    findings = [each for each in verify["copy"]["findings"] if each["kind"] == "started_after_stop"]
    return sum(each["count"] for each in findings if each["name"] == subject)


def overruns_of_status(status: Record) -> tuple[Overrun, ...]:
    listed = [each for each in status["after_stop"] if each.get("processes")]
    return tuple(Overrun(each["name"], each["delay_ms"] / 1000, each["processes"]) for each in listed)
