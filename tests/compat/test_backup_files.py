"""The files that `backup_files.py` had a release write still have their effect."""

import hashlib
import json

import tour
from backup_files import EARLY, JOURNALS, SNAPSHOTS
from machine import fixtures_named, wait_for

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
            wait_for(lambda: host.run("status --as ada")["health"]["state"] != "restored", "the end of the wait")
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
