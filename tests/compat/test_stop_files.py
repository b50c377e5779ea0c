"""The files that `stop_files.py` had a release write still have their effect."""

import json
import subprocess
import sys

import pytest
import tour
from machine import ROOT, fixtures_named, wait_for
from stop_files import AGENT, LOST, SPOOLED, omitting_proxy

restored = fixtures_named("stops")
restored_from_cluster = fixtures_named("cluster-term")


def open_leases(machine):
    return {lease["subject"]: lease for lease in machine.run("leases")["leases"]}


def test_a_pending_stop_denies_while_the_host_is_down(restored):
    for name in ("bea", "cid"):
        member = restored(name)
        assert not member.run(tour.CHECK, 3)["allowed"]
        member.run(f"check {AGENT} --kind agent")


def test_a_pending_stop_reaches_the_host_with_the_ballots_of_others(restored):
    host, cid = restored("host"), restored("cid")
    host.run(f"{tour.CHECK} --offline")
    with host.serve(port=cid.port_in("host.json")):
        wait_for(lambda: not cid.run("status")["pending_stops"], "the stop to be recorded")
    assert host.run(tour.CHECK, 3)["reason"] == "frozen"


def test_a_peer_is_asked_at_its_stored_address_and_its_incomplete_stop_is_joined(restored):
    bea, dan = restored("bea"), restored("dan")
    dan.run(f"{tour.CHECK} --offline")
    with bea.serve(port=(bea.home / "port").read_text()):
        wait_for(lambda: dan.attempt(tour.CHECK).returncode == 3, "the stop from the peer")
        (stop,) = dan.run(f"stop {AGENT} --reason Incident", 3)["stops"]
    assert stop["awaited"] == ["ada", "cid"]


def test_a_host_remembers_its_replicas_and_their_version(restored):
    outdated = restored("host").run("status")["outdated_replicas"]
    assert sorted(entry.split()[0] for entry in outdated) == ["bea", "cid", "dan"]


def test_an_omission_is_timed_from_before_the_upgrade(restored):
    host, replica = restored("omitter"), restored("omitted")
    with host.serve() as server, omitting_proxy(replica.port_in("host.json"), server.url):
        assert replica.run("status")["health"]["state"] == "omitted"


def test_a_confirmation_still_counts(restored):
    host = restored("enforcer")
    # Without its keys, the installation can't simply confirm again.
    (stop,) = host.run("status --keys none")["confirmations"]
    assert [member["outcome"] for member in stop["members"]] == ["stopped"]


def test_a_receipt_for_a_stop_verifies(restored):
    host = restored("enforcer")
    ledger = host.run("verify")["ledger"]
    assert host.run(f"receipt show stopped.json --group {ledger}")["complete"]
    verifier = ROOT / "examples/independent/verify_checkpoint.py"
    report = subprocess.check_output([sys.executable, verifier, host.home / "stopped.json", "--ledger", ledger])
    assert b"ada: stopped" in report


def test_a_lost_lease_counts_as_running_until_it_is_cleared(restored):
    host = restored("enforcer")
    assert open_leases(host)[LOST]["lost"]
    host.run(f"stop {LOST} --reason Incident")

    def outcome():
        (stop,) = (stop for stop in host.run("status")["confirmations"] if stop["subject"] == LOST)
        return stop["members"][0]["outcome"]

    assert outcome() == "still-running"
    host.run("leases --clear lost")
    assert LOST not in open_leases(host)
    assert outcome() != "still-running"


def test_the_spooled_end_of_a_lease_is_delivered(restored):
    host, wrapper = restored("enforcer"), restored("wrapper")
    assert SPOOLED in open_leases(host)
    with host.serve(port=(wrapper.home / "port").read_text()) as server:
        wrapper.env = wrapper.env | {"ALTHING_URL": server.url}
        with wrapper.background(tour.wrapped(LOST)):
            wait_for(lambda: SPOOLED not in open_leases(host), "the end of the lease")


@pytest.mark.parametrize(("name", "confirms"), [("enforcer", True), ("unconfirming", False)])
def test_confirmations_stay_on_or_off(restored, name, confirms):
    assert restored(name).run("leases")["confirms"] == confirms


def test_a_backup_from_before_the_cluster_does_not_host_again(restored_from_cluster):
    assert "moved to a cluster" in json.dumps(restored_from_cluster("clustered").run(tour.CHECK, 1))
