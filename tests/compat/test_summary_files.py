"""A release's summary of old records, of ended leases or of a restored archive still stands for them."""

import json
from pathlib import Path

import tour
from machine import WRITTEN, Machine, Server, clock_at, fixtures_named, save
from support.ports import free_port
from support.waiting import TIMEOUT_SECONDS, wait_until
from test_anchor_files import RECORDS, found_without_grants, record
from test_lease_files import LATER, LEASES, renew
from test_request_files import OPTIONS
from test_use_files import SYSTEM, found_with_a_chair, import_row

RUN = f"run {tour.MODEL} --kind model -- /bin/true"


def finished_restore(program: Path, work: Path, saved: Path) -> None:
    """A backup was restored, and is still there."""
    host = found_without_grants(program, work / "lost")
    spare = Machine(program, work / "spare", host.env)
    host.run("backup ../spare/backup.tar.gz --with-keys")
    spare.run("restore backup.tar.gz")
    save(saved, spare=spare)


def anchor_memory(host: Machine) -> dict:
    return json.loads((host.home / RECORDS / "anchor.json").read_text())["content"]


def shut_down(server: Server) -> None:
    server.process.terminate()
    assert server.process.wait(TIMEOUT_SECONDS) == 0


def resumed_anchor(program: Path, work: Path, saved: Path) -> None:
    """Two records were anchored at 01:00. At 02:30, a shutdown anchored a third without reading them again."""
    host = found_without_grants(program, work / "resumed")
    for request in ("first", "second"):
        record(host, request)
    host.run("records anchor")

    host.env = clock_at("2025-02-01T02:30:00Z")
    with host.serve() as server:
        record(host, "third")
        shut_down(server)
    assert anchor_memory(host)["resumed_since"]
    save(saved, resumed=host)


def pruned_switch_off(program: Path, work: Path, saved: Path) -> None:
    """A revoked system was switched off in January, whose records have been pruned."""
    host = found_with_a_chair(program, work / "pruned", "2025-01-20T01:00:00Z")
    import_row(host, "Sepsis,Ward,,Warning", "--approve")
    (grant,) = host.run(f"grants {SYSTEM}")["authorizations"]
    stop = tour.decide(host, f"revoke-model {SYSTEM}")
    with host.serve(OPTIONS) as chair:
        chair.token = (host.home / "token").read_text()
        chair.post_form(f"/proposals/{stop}/switched-off", f"use={grant['id']}&note=Uninstalled", status=303)

    host.env = clock_at(WRITTEN)
    record(host, "february")
    host.run("records prune --before 2025-02-01")
    save(saved, pruned=host)


def ended_leases(machine: Machine) -> list[dict]:
    return [json.loads(file.read_text()) for file in (machine.home / LEASES).glob("*.ended")]


def merged_leases(program: Path, work: Path, saved: Path) -> None:
    """A member missed a revocation, and went on running commands. It has merged all their leases but the last."""
    clock = clock_at(WRITTEN)
    host = Machine(program, work / "host", clock)
    replica = Machine(program, work / "replica", clock)
    port = free_port()
    tour.found(host, replica, f"--url http://127.0.0.1:{port}")
    tour.decide(host, f"authorize-model {tour.MODEL}")
    with host.serve(port=port) as server:
        replica.run(f"join {server.url}")
        replica.run(RUN)
        replica.run("status")

    tour.decide(host, f"revoke-model {tour.MODEL}")
    for _ in range(3):
        replica.run(RUN)
    clock.update(clock_at(LATER))
    replica.attempt("status")
    assert sorted(lease["end"]["cause"] for lease in ended_leases(replica)) == ["exit code 0", "process ended"]
    save(saved, host=host, replica=replica)


def withheld_leases(program: Path, work: Path, saved: Path) -> None:
    """A replica with a token has noted that it is cut off. Since then, its gate has held three leases."""
    host = tour.found_alone(program, work / "server")
    replica = Machine(program, work / "fleet", host.env)
    token = host.run("token create fleet --scope read --scope record")["secret"]
    with host.serve("--access tokens") as server:
        replica.run(f"join {server.url} --token {token}")
        replica.run(RUN)

    replica.run(RUN)
    replica.attempt("status")
    assert "cut_off_at" in (replica.home / tour.LEDGER / "confirming.json").read_text()
    for _ in range(3):
        with replica.serve() as server:
            server.ask(f"/v1/gate?{tour.QUERY}")
            wait_until(lambda: replica.run("leases")["leases"], "the lease")
            shut_down(server)
    save(saved, fleet=replica)


restored = fixtures_named("summaries")


def test_a_restore_is_recognized_only_with_the_same_archive_and_options(restored):
    spare = restored("spare")
    origin = json.loads((spare.home / tour.LEDGER / "restored-from.json").read_text())["content"]
    assert spare.run("restore backup.tar.gz")["restored_at"] == origin["restored_at"]

    spare.run("backup other.tar.gz --with-keys")
    for arguments in ("other.tar.gz", "backup.tar.gz --retire-original"):
        assert spare.run(f"restore {arguments}", 1)["error"]["code"] == "restore.not-empty"


def test_a_shutdown_extends_the_anchored_peaks_without_reading_the_old_records(restored):
    host = restored("resumed")
    (file,) = (host.home / RECORDS).glob("ledger/*.jsonl")
    with host.serve() as server:
        record(host, "fourth")
        # A full pass would fail at this record, and anchor nothing.
        file.write_text(file.read_text().replace('"first"', '"FIRST"'))
        shut_down(server)

    file.write_text(file.read_text().replace('"FIRST"', '"first"'))
    assert host.run("records verify")["anchored"] == 4


def test_a_server_makes_the_full_pass_that_is_owed(restored):
    host = restored("resumed")
    # The last anchor is newer than that, so no routine anchor makes the pass.
    with host.serve("--anchor-every 1h"):
        wait_until(lambda: not anchor_memory(host)["resumed_since"], "the full pass")


def test_a_switch_off_outlasts_its_record(restored):
    host = restored("pruned")
    assert host.run("status")["not_switched_off"] == []

    (host.home / RECORDS / "uses.json").unlink()
    assert [stop["use"]["subject"] for stop in host.run("status")["not_switched_off"]] == [SYSTEM]


def test_a_late_stop_counts_a_merged_lease(restored):
    host, replica = restored("host"), restored("replica")
    with host.serve(port=replica.port_in("host.json")):
        (stop,) = replica.run("status")["confirmations"]
    assert [member["stopped"] for member in stop["members"] if member["member"] == "cid"] == [2]


def test_a_replica_merges_the_leases_that_started_after_it_was_cut_off(restored):
    replica = restored("fleet")
    for file in (replica.home / LEASES).glob("*.open"):
        renew(file, WRITTEN)
    replica.attempt("status")
    gates = [lease for lease in ended_leases(replica) if lease["point"] == "gate"]
    assert [lease["end"]["cause"] for lease in gates] == ["process ended"]
