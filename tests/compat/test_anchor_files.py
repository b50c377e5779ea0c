"""An anchor that a release kept, and the name that it gave to a log, still bind the records."""

import json
import shutil
from pathlib import Path

import pytest
import tour
from machine import WRITTEN, Machine, clock_at, fixtures_named, save
from support.waiting import TIMEOUT_SECONDS, wait_until

RECORDS = f"{tour.LEDGER}/records"


def record(machine: Machine, request: str) -> None:
    machine.run(f"record prediction --subject {tour.MODEL}", stdin=json.dumps({"request": request}) + "\n")


def found_without_grants(program: Path, home: Path) -> Machine:
    """Signatures take most of an archive's space, and records need no grant."""
    host = Machine(program, home, clock_at(WRITTEN))
    host.run("key new ada --algorithm ML-DSA-44")
    host.run("init --name Clinic --founder ada")
    return host


def kept_anchor(program: Path, work: Path, saved: Path) -> None:
    """A host with a replica has shut down with two new records, and has kept their anchor for its next start."""
    host = found_without_grants(program, work / "host")
    replica = Machine(program, work / "replica", host.env)
    token = host.run("token create replica --scope read")["secret"]
    with host.serve("--access tokens") as server:
        replica.run(f"join {server.url} --token {token}")
        replica.run("status")
        for request in ("first", "second"):
            record(host, request)
        server.process.terminate()
        assert server.process.wait(TIMEOUT_SECONDS) == 0

    assert len(host.run("status")["kept"]) == 1
    save(saved, host=host, replica=replica)


def named_logs(program: Path, work: Path, saved: Path) -> None:
    """Two more machines of ada have joined. One has anchored a record, and the other has recorded nothing yet."""
    host = found_without_grants(program, work / "host")
    used, unused = (Machine(program, work / name, host.env) for name in ("used", "unused"))
    with host.serve() as server:
        for machine in (used, unused):
            shutil.copytree(host.home / ".local/share", machine.home / ".local/share")
            machine.run(f"join {server.url}")
        record(used, "first")
        used.run("records anchor")
        (used.home / "name").write_text(used.run("records verify")["log"])

    # Only a copy may record, because the first record copies the name into the log's settings.
    copy = Machine(program, shutil.copytree(unused.home, work / "copy"), host.env)
    record(copy, "first")
    (unused.home / "name").write_text(copy.run("records verify")["log"])
    save(saved, host=host, used=used, unused=unused)


restored = fixtures_named("kept-anchors")
restored_with_name = fixtures_named("named-logs")


def test_a_kept_anchor_is_recorded_after_the_next_start(restored):
    host, replica = restored("host"), restored("replica")
    assert host.run("records verify")["anchored"] == 0
    with host.serve("--access tokens", replica.port_in("host.json")):
        wait_until(lambda: replica.run("status") and not host.run("status")["kept"], "the anchor")
    assert host.run("records verify")["anchored"] == 2


def test_a_kept_anchor_exposes_a_record_that_was_replaced_while_the_host_was_down(restored):
    host = restored("host")
    (file,) = (host.home / RECORDS).glob("ledger/*.jsonl")
    file.write_text("".join(file.read_text().splitlines(keepends=True)[:-1]))
    for request in ("other", "third"):
        record(host, request)

    host.run("records anchor")
    host.run("records verify", 12)


def test_a_joined_directory_anchors_its_first_records_under_its_own_name(restored_with_name):
    host, unused = restored_with_name("host"), restored_with_name("unused")
    with host.serve(port=unused.port_in("host.json")):
        unused.run("status")
        record(unused, "first")
        unused.run("records anchor")

    name = (unused.home / "name").read_text()
    assert name.startswith("records.")
    for option in ("", "--log records"):
        report = unused.run(f"records verify {option}")
        assert (report["log"], report["anchored"]) == (name, 1)


@pytest.mark.parametrize("option", ["", "--log records"])
def test_a_named_log_that_was_deleted_and_begun_again_is_compared_with_its_anchor(restored_with_name, option):
    used = restored_with_name("used")
    report = used.run(f"records verify {option}")
    assert (report["log"], report["anchored"]) == ((used.home / "name").read_text(), 1)

    shutil.rmtree(used.home / RECORDS)
    record(used, "other")
    used.run(f"records verify {option}", 12)
