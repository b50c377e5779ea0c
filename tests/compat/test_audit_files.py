"""What a release kept about a process that ran after a stop, and the copy that it gave an auditor, still count."""

import json
import resource
import shutil
import signal
import subprocess
from pathlib import Path

import tour
from machine import WRITTEN, Machine, clock_at, fixtures_named, save
from support.waiting import TIMEOUT_SECONDS, wait_until
from test_anchor_files import RECORDS, found_without_grants, record
from test_installation_files import KEYS, keeping_its_id
from test_lease_files import LATER, confirmation
from test_stop_files import found_small

MARCH = "2025-03-01T01:00:00Z"


def overrun(program: Path, work: Path, saved: Path) -> None:
    """Bea's wrapper missed a revocation in January's last minute, and ran on into February. So did one call.

    An auditor has read bea's copy, from which January is pruned. In March, bea prunes the rest.
    """
    clock = clock_at("2025-01-31T23:00:00Z")
    host, replica, auditor = (Machine(program, work / name, clock) for name in ("host", "replica", "auditor"))
    port = found_small({"ada": host, "bea": replica})
    # With bea's keys, the host decides without telling her replica.
    shutil.copytree(replica.home / KEYS, host.home / KEYS, dirs_exist_ok=True)
    grant = tour.decide(host, f"authorize-model {tour.MODEL}")
    host.run(f"receipt create {grant} --as ada --as bea --out ../auditor/receipt.json")
    with host.serve(port=port):
        replica.run(f"run {tour.MODEL} --kind model -- /bin/true")

    clock.update(clock_at("2025-01-31T23:59:30Z"))
    with replica.background(tour.wrapped(tour.MODEL)) as wrapper:
        wait_until(lambda: replica.run("leases")["leases"], "the lease")
        tour.decide(host, f"revoke-model {tour.MODEL}")
        wait_until(lambda: "running" in events(replica), "the daily record", process=wrapper, interval=1)
        wrapper.terminate()
        wrapper.wait(TIMEOUT_SECONDS)

    clock.update(clock_at(WRITTEN))
    record(replica, "late")
    with host.serve(port=port):
        wait_until(lambda: "'stopped'" in str(replica.run("status")["confirmations"]), "the confirmation")
        replica.run("records anchor")
        replica.run("records prune --before 2025-02-01")
        replica.run(f"export --records {auditor.home / 'copy'}")
    group = host.run("verify")["ledger"]
    (auditor.home / "group").write_text(group)
    auditor.run(f"verify --ledger copy --group {group}")
    save(saved, auditor=auditor)

    clock.update(clock_at(MARCH))
    with host.serve(port=port):
        replica.run("status")
        record(replica, "march")
        replica.run("records anchor")
        replica.run("records prune --before 2025-03-01")
    assert not events(replica)
    save(saved, pruned=replica)


def events(machine: Machine) -> list[str]:
    records = [found for found in machine.lines("records export") if "event" in found.get("marks", [])]
    return [json.loads(found["output"])["event"] for found in records]


def interrupted_export(program: Path, work: Path, saved: Path) -> None:
    """An export was killed while it copied the ledger."""
    host = found_without_grants(program, work / "exporter")
    record(host, "first")
    host.run("records anchor")
    host.run("export --records whole")
    shutil.rmtree(host.home / "whole")

    def limit_files() -> None:
        """The first write beyond the limit ends the program with a signal, so it can't clean up."""
        resource.setrlimit(resource.RLIMIT_FSIZE, (2048, 2048))
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))

    command = [program, "export", "--records", "copy"]
    environment = host.env | {"HOME": str(host.home)}
    killed = subprocess.run(command, cwd=host.home, env=environment, preexec_fn=limit_files, check=False)
    assert killed.returncode == -signal.SIGXFSZ
    assert (host.home / "copy.unfinished/export-in-progress").exists()
    save(saved, exporter=host)


def imported_call(program: Path, work: Path, saved: Path) -> None:
    """An imported call, ten minutes after a revocation, counts as a second enforcement point."""
    host = tour.found_alone(program, work / "importer")
    # Up to 0.1.12, an imported call counts only beside another enforcement point.
    with host.background(tour.wrapped(tour.MODEL)) as wrapper:
        wait_until(lambda: host.run("leases")["leases"], "the lease")
        tour.decide(host, f"revoke-model {tour.MODEL}")
        assert wrapper.wait(TIMEOUT_SECONDS) == 3

    host.env = clock_at(LATER)
    (host.home / "calls.jsonl").write_text('{"at":"2025-02-01T01:10:00Z","request":"late"}\n')
    host.run(f"record prediction calls.jsonl --subject {tour.MODEL}")
    wait_until(lambda: confirmation(host)["running"] == 2, "the corrected confirmation")
    save(saved, importer=host)


restored = fixtures_named("audits")


def verified_copy(auditor):
    return auditor.run(f"verify --ledger copy --group {(auditor.home / 'group').read_text()}")["copy"]


def test_a_copy_shows_a_process_that_ran_after_a_stop_although_its_start_was_pruned(restored):
    findings = verified_copy(restored("auditor"))["findings"]
    (finding,) = (finding for finding in findings if finding["kind"] == "ran_after_stop")
    assert (finding["name"], finding["count"]) == (tour.MODEL, 1)
    assert 10_000 < finding["delay_ms"] < 600_000


def test_a_copy_holds_the_confirmations_of_a_stop(restored):
    auditor = restored("auditor")
    (stop,) = auditor.run("status --ledger copy")["confirmations"]
    assert {member["member"]: member["outcome"] for member in stop["members"]}["bea"] == "stopped"


def test_a_ledger_that_was_seen_only_in_a_copy_is_not_trusted_for_receipts(restored):
    auditor = restored("auditor")
    assert auditor.run("receipt show receipt.json", 12)["error"]["code"] == "receipt.no-trust"
    auditor.run(f"receipt show receipt.json --group {(auditor.home / 'group').read_text()}")


def test_a_process_and_a_call_after_a_stop_are_counted_although_their_records_were_pruned(restored):
    replica = restored("pruned")
    replica.env = clock_at("2025-03-01T03:00:00Z")
    (use,) = replica.run("status --offline")["after_stop"]
    assert (use["processes"], use["calls"]) == (1, 1)

    (replica.home / RECORDS / "uses.json").unlink()
    assert replica.run("status --offline")["after_stop"] == []


def test_an_export_replaces_what_an_interrupted_one_has_left(restored):
    host = restored("exporter")
    leftover = host.home / "copy.unfinished"
    assert any(leftover.iterdir())
    host.run("export --records copy")
    assert not leftover.exists()
    assert host.run("records verify --ledger copy")["anchored"] == 1


def test_retracting_an_imported_call_shortens_the_time_to_stop_again(restored):
    host = keeping_its_id(restored("importer"))
    assert confirmation(host)["running"] == 2

    (call,) = host.lines("records find --request late")
    host.run(f"records retract {call['record']}-{call['record']} --reason Mistake")
    assert confirmation(host)["within_ms"] < 300_000
