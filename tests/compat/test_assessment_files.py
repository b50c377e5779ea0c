"""What a release worked out about calls after a stop, and what its members said that they use, still counts."""

import json
import shutil
from pathlib import Path

import tour
from machine import WRITTEN, Machine, clock_at, fixtures_named, save
from support.ports import free_port
from support.program import Runner
from support.waiting import wait_until
from test_anchor_files import RECORDS, found_without_grants, record


def found_with_a_replica(program: Path, work: Path, clock: dict[str, str]) -> tuple[Machine, Machine, int]:
    """Returns the host, cid's replica and the host's port."""
    work.mkdir()
    host = Machine(program, work / "host", clock)
    replica = Machine(program, work / "replica", clock)
    port = free_port()
    tour.found(host, replica, f"--url http://127.0.0.1:{port}")
    tour.decide(host, f"authorize-model {tour.MODEL}")
    with host.serve(port=port) as server:
        replica.run(f"join {server.url}")
    return host, replica, port


def late_calls(program: Path, work: Path, saved: Path) -> None:
    """Cid missed a revocation in January, and recorded two calls. It has exported its records, and then pruned them."""
    clock = clock_at("2025-01-31T01:00:00Z")
    host, replica, port = found_with_a_replica(program, work / "late", clock)
    tour.decide(host, f"revoke-model {tour.MODEL}")
    clock.update(clock_at("2025-01-31T02:00:00Z"))
    for request in ("first", "second"):
        record(replica, request)

    clock.update(clock_at(WRITTEN))
    with host.serve(port=port):
        replica.run("status")
        record(replica, "february")
        replica.run("records anchor")
        replica.run("export --records audit")
        replica.run("status")
        replica.run("records prune --before 2025-02-01")
    assert json.loads((replica.home / RECORDS / "uses.json").read_text())["content"]["corrections"]["spans"]
    save(saved, late=replica)


def shared_use(program: Path, work: Path, saved: Path) -> None:
    """Cid has told the host that it runs the model."""
    host, replica, port = found_with_a_replica(program, work / "sharing", clock_at(WRITTEN))
    with host.serve(port=port), replica.background(tour.wrapped(tour.MODEL)):
        wait_until(lambda: replica.run("leases")["leases"], "the lease")
        with replica.serve("--share-use"):
            wait_until(lambda: any((host.home / tour.LEDGER).glob("in-use-v1/*[0-9]")), "cid's list")
    save(saved, informed=host)


def lost_record(program: Path, work: Path, saved: Path) -> None:
    """The records were put back from a snapshot, which lacks one that had been anchored."""
    host = found_without_grants(program, work / "lost")
    record(host, "first")
    snapshot = shutil.copytree(host.home / RECORDS, work / "snapshot")
    record(host, "second")
    host.run("records anchor")

    shutil.rmtree(host.home / RECORDS)
    shutil.copytree(snapshot, host.home / RECORDS)
    host.run("restore --in-place")
    host.run("records anchor")
    assert json.loads((host.home / RECORDS / "anchor.json").read_text())["content"]["lost"] == 1
    save(saved, lost=host)


restored = fixtures_named("assessments")


def test_calls_after_a_stop_are_counted_although_their_records_were_pruned(restored):
    replica = restored("late")
    assert [use["calls"] for use in replica.run("status --offline")["after_stop"]] == [2]

    (replica.home / RECORDS / "uses.json").unlink()
    assert replica.run("status --offline")["after_stop"] == []


def test_an_auditors_copy_verifies_with_its_checkpoint_and_records(restored):
    replica = restored("late")
    assert replica.run("records verify --ledger audit")["calls"]["after_stop"] == 2
    verified = replica.run("verify --ledger audit")
    assert verified["ok"] and verified["copy"]["checkpoint"]

    # Copies hold confirmations only since 0.1.12, and an earlier one has to say that it lacks them.
    has_confirmations = (replica.home / "audit/confirmations-v1").exists()
    kinds = {finding["kind"] for finding in verified["copy"]["findings"]}
    assert ("no_confirmations" in kinds) != has_confirmations


def test_a_members_list_tells_voters_what_it_uses(restored):
    host = restored("informed")
    runner = Runner(host.program, {"HOME": str(host.home), **host.env}, host.home)
    assert "in use at cid" in " ".join(runner.output("status", tour.MODEL).split())


def test_a_record_that_a_restore_lost_stays_counted(restored):
    assert restored("lost").run("status")["completeness"]["lost"] == 1
