"""A log that a release followed in another encoding than UTF-8 is continued where the release stopped."""

import json
from pathlib import Path

import pytest
import tour
from machine import Machine, fixtures_named, save
from support.waiting import TIMEOUT_SECONDS, wait_until
from test_anchor_files import RECORDS, found_without_grants

# The options that each encoding needs. UTF-16 is known by its byte order mark.
OPTIONS = {"windows-1250": "--encoding windows-1250", "utf-16-le": ""}
FIRST = "Dvořák"
SECOND = "Šťastný"


def append(host: Machine, encoding: str, text: str) -> None:
    with (host.home / "calls.jsonl").open("ab") as log:
        log.write(text.encode(encoding))


def row(result: str) -> str:
    """It has no time and no request id, so only the saved position can show that it is recorded."""
    return json.dumps({"result": result}, ensure_ascii=False) + "\n"


def results(host: Machine) -> list[str]:
    lines = host.attempt("records find").stdout.splitlines()
    records = [record for record in map(json.loads, lines) if record.get("kind") == "prediction"]
    return [json.loads(record["output"])["result"] for record in records]


def follow_until(host: Machine, encoding: str, result: str) -> None:
    line = f"record prediction --subject {tour.MODEL} --follow calls.jsonl {OPTIONS[encoding]}"
    with host.background(line) as follower:
        wait_until(lambda: result in results(host), "the row", process=follower)
        follower.terminate()
        follower.wait(TIMEOUT_SECONDS)


def followed_logs(program: Path, work: Path, saved: Path) -> None:
    """For each encoding, a host has followed a log with one row."""
    for encoding in OPTIONS:
        host = found_without_grants(program, work / encoding)
        if encoding == "utf-16-le":
            append(host, encoding, "\ufeff")
        append(host, encoding, row(FIRST))
        follow_until(host, encoding, FIRST)
        (host.home / "former-home").write_text(str(host.home.resolve()))
        save(saved, **{encoding: host})


restored = fixtures_named("encodings")


@pytest.mark.parametrize("encoding", OPTIONS)
def test_a_followed_log_is_continued_after_its_last_recorded_row(restored, encoding):
    host = restored(encoding)
    # A position has the log's absolute path, which has changed.
    former = (host.home / "former-home").read_text()
    for position in (host.home / RECORDS).glob("positions/*.json"):
        position.write_text(position.read_text().replace(former, str(host.home.resolve())))

    append(host, encoding, row(SECOND))
    follow_until(host, encoding, SECOND)
    assert results(host) == [FIRST, SECOND]
