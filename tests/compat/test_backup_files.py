"""A release's backup, restored installation and caches still work."""

import hashlib
import json
import shutil
from pathlib import Path

import tour
from machine import RESUMED, WRITTEN, Machine, clock_at, fixtures_named, save
from support.ports import free_port
from support.waiting import wait_until
from test_history_files import row

JOURNALS = ".local/share/althing/keys/journal"
SNAPSHOTS = ".local/state/althing/snapshots"
EARLY = "did:example:early"


def archive(program: Path, work: Path, saved: Path) -> None:
    """Only a backup is left of a host with a grant, a record and a token."""
    host = tour.found_alone(program, work / "lost")
    spare = Machine(program, work / "spare")
    host.run(tour.RECORD, stdin=row("first", "kept", WRITTEN))
    (spare.home / "token").write_text(host.run("token create app --scope check")["secret"])
    host.run("backup ../spare/backup.tar.gz --with-keys")
    save(saved, spare=spare)


def unfinished_restore(program: Path, work: Path, saved: Path) -> None:
    """A restored host waits for its replica, which has a later revocation and the anchor of a lost record."""
    clock = clock_at(WRITTEN)
    host = Machine(program, work / "host", clock)
    replica = Machine(program, work / "replica", clock)
    port = free_port()
    tour.found(host, replica, f"--url http://127.0.0.1:{port}")
    tour.decide(host, f"authorize-model {tour.MODEL}")
    with host.serve(port=port) as server:
        replica.run(f"join {server.url}")
        replica.run("status")
        host.run(tour.RECORD, stdin=row("first", "kept", WRITTEN))
        host.run("backup ../backup.tar.gz --with-keys")

        host.run(tour.RECORD, stdin=row("lost", "kept", WRITTEN))
        host.run("records anchor --as ada")
        tour.decide(host, f"revoke-model {tour.MODEL}")
        replica.run(tour.CHECK, 3)

    # Without a pinned head or a newer journal, only the files of the restore can make the host wait.
    shutil.rmtree(host.home)
    host.home.mkdir()
    host.run("restore ../backup.tar.gz")
    save(saved, waiting=host, replica=replica)


def caches(program: Path, work: Path, saved: Path) -> None:
    """The ledger is long enough for a snapshot, and the signing journal for an index."""
    host = tour.found_alone(program, work / "cached")
    host.run(f"propose authorize-agent {EARLY} --title Title")

    for number in range(12):
        tour.decide(host, f"authorize-agent did:example:agent-{number}")
    host.run("verify")
    assert any((host.home / SNAPSHOTS).glob("*/manifest"))

    host.run("propose authorize-agent did:example:filler --title Title")
    host.run(f"vote {EARLY} approve --out ballot.json --now {RESUMED}")
    while not any((host.home / JOURNALS).glob("*.index.json")):
        for decision in ("approve", "reject"):
            host.run(f"vote did:example:filler {decision} --out ../filler.json")
            (work / "filler.json").unlink()
    save(saved, cached=host)


restored = fixtures_named("backups")


def test_a_backup_brings_back_the_ledger_records_tokens_and_keys(restored):
    host = restored("spare")
    host.run("restore backup.tar.gz")
    assert [record["request"] for record in host.lines("records find --person kept")] == ["first"]
    with host.serve("--access tokens") as server:
        server.token = (host.home / "token").read_text()
        assert server.ask(f"/v1/check?{tour.QUERY}")["allowed"]

    tour.decide(host, f"revoke-model {tour.MODEL}")
    assert host.run(tour.CHECK, 3)["reason"] == "revoked"


def test_a_restored_host_waits_for_its_replica_and_then_reports_its_lost_record(restored):
    host = restored("waiting")
    replica = restored("replica")
    with host.serve(port=replica.port_in("host.json")):
        assert host.run("status --as ada")["health"]["state"] == "restored"
        host.run(tour.CHECK, 1)
        with replica.serve():
            wait_until(lambda: host.run("status --as ada")["health"]["state"] != "restored", "the end of the wait")
    assert host.run(tour.CHECK, 3)["reason"] == "revoked"

    (restore,) = host.run("records verify")["restores"]
    assert restore["kept"] == 1
    event = host.lines("records export")[1]
    assert (event["marks"], json.loads(event["output"])["event"]) == (["event"], "restored")


def test_a_journals_index_finds_an_early_ballot_without_reading_the_other_lines(restored):
    host = restored("cached")
    (index,) = (host.home / JOURNALS).glob("*.index.json")
    journal = index.with_name(index.name.replace(".index.json", ".jsonl"))
    # Only a program that ignores the index reads this line.
    lines = journal.read_text().splitlines(keepends=True)
    middle = len(lines) // 2
    lines[middle] = lines[middle].replace("{", "?")
    journal.write_text("".join(lines))

    def cast_at(file):
        return json.loads((host.home / file).read_text())["vote"]["statement"]["cast_at"]

    # The first ballot was never submitted, so only the journal knows that its instant is taken.
    host.run(f"vote {EARLY} reject --out second.json --now {cast_at('ballot.json')}")
    assert cast_at("second.json") > cast_at("ballot.json")

    index.unlink()
    assert host.run(f"vote {EARLY} abstain --out third.json", 1)["error"]["code"] == "journal.malformed"


def test_a_snapshot_of_another_version_is_replaced_and_changes_no_answer(restored):
    host = restored("cached")
    # A snapshot is named after the ledger's path, which has changed.
    name = hashlib.sha256(bytes((host.home / tour.LEDGER).resolve())).hexdigest()
    (manifest,) = (host.home / SNAPSHOTS).glob("*/manifest")
    snapshot = manifest.parent.rename(host.home / SNAPSHOTS / name)

    def version():
        _checksum, content = (snapshot / "manifest").read_text().split("\n", 1)
        return json.loads(content)["version"]

    released = version()
    assert host.run("grants list")["authorizations"] == host.run("grants list --state empty")["authorizations"]
    assert version() != released
