#!/usr/bin/env python3
"""Check a member's records against every anchor that the member signed into the ledger.

Written from chapter 6 of docs/internals/specification alone. It verifies the ledger first.

    python3 verify_records.py DIR [--member NAME] [--log NAME] [--hash HASH]
"""

# The modules that it shares with the other verifiers have no type annotations.
# mypy: allow-untyped-calls

import argparse
import json
import re
import sys
from collections.abc import Iterator
from datetime import datetime
from pathlib import Path
from types import SimpleNamespace as Record
from typing import Any

from ledger_format import HASH, Fault, fits, is_time, need, number, read_entry, read_lines, sha
from verify_ledger import verify

Anchor = dict[str, Any]
Peaks = list[tuple[bytes, int]]

JUDGED = ("prediction", "action")
OTHERS = ("follow_up", "older_log", "deletion")
TEXTS = ("about?", "cut?", "input?", "model?", "output", "person?", "request?", "subject?", "tool?", "version?")
DATA = {
    "happened_at": is_time,
    "context?": lambda value: isinstance(value, dict),
    **{name: lambda value: isinstance(value, str) for name in TEXTS},
}
JUDGEMENT = {"entry": number(0), "grant?": re.compile(".+"), "reason": re.compile(".+")}


# --- The tree (REC-5) ---


def push(peaks: Peaks, entry_hash: str) -> None:
    """Add a leaf to the perfect subtrees, which are listed largest first."""
    root, leaves = sha(b"\0" + bytes.fromhex(entry_hash)), 1
    while peaks and peaks[-1][1] == leaves:
        root, leaves = sha(b"\1" + peaks.pop()[0] + root), 2 * leaves
    peaks.append((root, leaves))


def root_of(peaks: Peaks) -> str:
    root = peaks[-1][0]
    for left, _ in reversed(peaks[:-1]):
        root = sha(b"\1" + left + root)
    return root.hex()


def start_of(records: Path) -> tuple[Record, Peaks]:
    """The record before the first file, and the tree up to it. After pruning, a deletion record supplies both."""
    files = sorted((records / "ledger").glob("*.jsonl"))
    pruned = int(files[0].stem) - 1 if files else 0
    if pruned == 0:
        return Record(seq=0, hash="0" * 64, batch=(0, 0), time=""), []

    sizes = [1 << bit for bit in reversed(range(pruned.bit_length())) if pruned >> bit & 1]
    for line in read_lines(records, pruned):
        if b'"operation":"deletion"' not in line or (record := json.loads(line))["operation"] != "deletion":
            continue
        for end in json.loads(record["data"]["output"]):
            if end["last"] == pruned and [leaves for _, leaves in end["tree"]] == sizes:
                peaks = [(bytes.fromhex(root), leaves) for root, leaves in end["tree"]]
                return Record(seq=pruned, hash=end["hash"], batch=(0, 0), time=""), peaks
    raise Fault("records.missing", f"no deletion record accounts for the records up to {pruned}")


# --- The chain (REC-1, REC-2, REC-7) ---


def read_records(records: Path, last: Record) -> Iterator[Record]:
    if not (records / "ledger").is_dir():
        return
    try:
        for line in read_lines(records, last.seq):
            record = read_entry(line, last)
            need(record.operation in JUDGED + OTHERS, "records.malformed", record.operation)
            form = {**DATA, "judgement": JUDGEMENT} if record.operation in JUDGED else DATA
            need(fits(record.data, form), "records.malformed", "its fields")
            last = record
            yield record
        need(last.batch[0] == last.batch[1], "replay.incomplete-batch", "the last write is not complete")
    except Fault as fault:
        sys.exit(f"Record {last.seq + 1} is wrong. {fault}")


def event_of(record: Record) -> dict[str, Any]:
    marks = record.data.get("context", {}).get("althing.ext", "").split()
    return json.loads(record.data["output"]) if "event" in marks else {}


def walk(records: Path, anchors: list[Anchor], wanted: str | None) -> Record:
    """Check the chain. Returns its counts, its roots at the sizes of the anchors, and the wanted record."""
    start, peaks = start_of(records)
    log = Record(pruned=start.seq, size=start.seq, roots={}, skipped=0, refused_batches=0, found=None)
    sizes = {anchor["size"] for anchor in anchors}
    for record in read_records(records, start):
        push(peaks, record.hash)
        log.size = record.seq
        if record.seq in sizes:
            log.roots[record.seq] = root_of(peaks)
        if record.hash == wanted:
            log.found = record

        event = event_of(record)
        if event.get("event") == "rows-skipped":
            log.skipped += event.get("count", 1)
        elif event.get("event") == "batch-refused":
            log.refused_batches += 1
    return log


# --- The anchors (SIGN-7, REC-13, REC-14) ---


def side_file(path: Path, default: Any) -> Any:
    if not path.exists():
        return default
    stored = json.loads(path.read_bytes())
    need(stored["version"] == 1, "records.malformed", f"{path.name} has an unknown version")
    return stored["content"]


def split_name(name: str) -> tuple[str, int]:
    """A log's name without the suffix of a restore, and the time in that suffix."""
    parts = re.fullmatch(r"(.*)-r(\d{10})", name)
    return (parts[1], int(parts[2])) if parts else (name[:52], 0)


def choose_member(state: Record, name: str | None, claimed: Anchor) -> Record:
    members: list[Record] = list(state.members.values())
    if name:
        chosen = [member for member in members if name in (member.name, member.node)]
    else:
        chosen = [member for member in members if len(members) == 1 or member.node == claimed.get("node")]
    need(chosen, "member.unknown", "name the member whose records these are, with --member")
    # A name can pass from a member who has left to a new one.
    return min(chosen, key=lambda member: member.left is not None)


def count_lost(unmatched: list[Anchor], restores: list[dict[str, Any]], size: int) -> int:
    """The number of anchored records that restores have lost. Any other mismatch is a fault."""
    lost: dict[str, int] = {}
    for anchor in sorted(unmatched, key=lambda anchor: anchor["size"]):
        named_at = split_name(anchor["log"])[1]
        later = [one for one in restores if int(datetime.fromisoformat(one["restored_at"]).timestamp()) > named_at]
        is_explained = later and (later[0]["backup_at"] is None or anchor["size"] > later[0]["kept"])
        need(is_explained, "records.other",
             f"these {size} records do not match the {anchor['size']} that were anchored at {anchor['anchored_at']}")
        lost[later[0]["restored_at"]] = max(anchor["size"] - later[0]["kept"], 0) or anchor["size"]
    return sum(lost.values())


def check(directory: Path, member_name: str | None, log_name: str | None, wanted: str | None) -> dict[str, Any]:
    state, _, _ = verify(directory)
    records = directory / "records"
    claimed = side_file(records / "anchor.json", {}).get("anchor") or {}
    member = choose_member(state, member_name, claimed)
    saved = side_file(records / "settings.json", {}).get("name") or claimed.get("log", "records")
    name = log_name or saved
    names = {name}
    if name == "records" and re.match(r"records\.[0-9a-f]{8}", saved):  # The default covers a generated name too.
        name = saved
        names.add(saved)
    stems = {split_name(one)[0] for one in names}
    restores = side_file(records / "restores.json", [])

    signed = [anchor for anchor in state.anchors if anchor["node"] == member.node]
    anchors = [anchor for anchor in signed
               if anchor["log"] in names or restores and split_name(anchor["log"])[0] in stems]
    log = walk(records, anchors, wanted)
    need(log.size or anchors, "records.none", f"{records} holds no records")

    # An anchor that ends among the pruned records can't be checked any more.
    matched = [one for one in anchors if one["size"] <= log.pruned or log.roots.get(one["size"]) == one["root"]]
    lost = count_lost([anchor for anchor in anchors if anchor not in matched], restores, log.size)
    latest = {anchor["log"]: anchor for anchor in anchors}.values()
    anchored = max((anchor["size"] for anchor in latest if anchor in matched), default=0)

    result = {
        "ledger": state.ledger, "member": member.name, "log": name, "records": log.size,
        "other_logs": sorted({anchor["log"] for anchor in signed} - {anchor["log"] for anchor in anchors}),
        "completeness": {"anchored": anchored, "not_anchored": log.size - anchored, "skipped": log.skipped,
                         "refused_batches": log.refused_batches, "lost": lost, "pruned": log.pruned},
    }
    if wanted:
        need(log.found, "records.unknown-hash", f"no record has the hash {wanted}")
        result["found"] = {"record": log.found.seq, "kind": log.found.operation, "recorded_at": log.found.time,
                           "anchored": log.found.seq <= anchored, **log.found.data}
    return result


def main() -> None:
    parser = argparse.ArgumentParser(description="Check a member's records against its anchors in an Althing ledger.")
    parser.add_argument("directory", type=Path, help="what `althing export --records` wrote")
    parser.add_argument("--member", help="whose records they are; by default, whose the copy says")
    parser.add_argument("--log", help="the name that they were anchored under")
    parser.add_argument("--hash", help="also print the record with this hash")
    parser.add_argument("--json", action="store_true", help="print the result as JSON")
    arguments = parser.parse_args()
    if arguments.hash is not None and not fits(arguments.hash, HASH):
        parser.error("--hash: expected 64 lower-case hexadecimal digits")

    try:
        result = check(arguments.directory, arguments.member, arguments.log, arguments.hash)
    except Fault as fault:
        sys.exit(f"The records do not verify. {fault}")
    except (OSError, ValueError, LookupError, TypeError, AttributeError) as error:
        sys.exit(f"The records can't be read. {error!r}")
    if arguments.json:
        print(json.dumps(result, indent=2))
        return

    print(f"The {result['records']} records in the log {result['log']!r} of {result['member']} verify.")
    print(f"ledger           {result['ledger']}")
    for label, count in result["completeness"].items():
        if count or "anchored" in label:
            print(f"{label.replace('_', ' '):17}{count}")
    if result["completeness"]["not_anchored"]:
        print("! Records that are not anchored could have been changed or removed without a trace.")
    for other in result["other_logs"]:
        print(f"! This member also anchors the log {other!r}, which is not included.")
    if "found" in result:
        print(json.dumps(result["found"]))


if __name__ == "__main__":
    main()
