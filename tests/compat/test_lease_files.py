"""The files that `lease_files.py` had a release write still have their effect."""

import shutil

import pytest
import tour
from lease_files import LATER, LEASES, renew
from machine import WRITTEN, fixtures_named

restored = fixtures_named("leases")


def confirmation(host):
    (stop,) = host.run("status")["confirmations"]
    (member,) = stop["members"]
    return member


def open_leases(host):
    host.run("status")
    return host.run("leases")["leases"]


@pytest.mark.parametrize("restored", ["e7c9851"], indirect=True)
def test_a_lease_with_a_lock_and_no_term_never_expires(restored):
    host = restored("killed")
    (lease,) = (host.home / LEASES).glob("*.open")
    renew(lease, WRITTEN)
    assert [(lease["lost"], lease["expires_at"]) for lease in open_leases(host)] == [(True, None)]
    assert any((host.home / LEASES).glob("*.lock"))


def test_the_lease_of_a_killed_wrapper_is_lost_and_can_be_cleared(restored):
    host = restored("killed")
    (lease,) = (host.home / LEASES).glob("*.open")
    renew(lease, WRITTEN)
    assert [lease["lost"] for lease in open_leases(host)] == [True]

    assert host.run("leases --clear lost")["cleared"] == 1
    assert open_leases(host) == []


def test_a_stop_that_an_operator_declared_is_not_complete(restored):
    host = restored("declared")
    receipt = host.run(f"receipt show declared.json --group {host.run('verify')['ledger']}")
    assert not receipt["complete"]
    assert [(member["outcome"], member["declared"]) for member in receipt["members"]] == [("stopped", True)]


def test_a_cleared_lease_remembers_when_it_was_last_seen(restored):
    host = restored("outlasted")
    # Without its earlier confirmation, the installation has only the lease to go by.
    shutil.rmtree(host.home / tour.LEDGER / "confirmations-v1")
    assert confirmation(host)["outcome"] == "outlasted"


def test_the_lease_of_a_gate_is_renewed_with_its_set(restored):
    host = restored("gate")
    renewals, lease = sorted((host.home / LEASES).glob("*.open"), key=lambda file: file.stat().st_size)
    renew(lease, WRITTEN)
    for moment, expected in [(LATER, ["gate"]), (WRITTEN, [])]:
        renew(renewals, moment)
        assert [lease["point"] for lease in host.run(f"leases --now {LATER}")["leases"]] == expected


def test_a_stop_waits_for_a_replica_that_has_run_a_model(restored):
    host = restored("server")
    stop = tour.decide(host, f"revoke-model {tour.MODEL}")
    (replica,) = (machine for machine in host.run("leases")["machines"] if not machine["signs"])
    assert (replica["token"], replica["unreported"]) == ("fleet", [stop])


def test_a_replica_does_not_send_a_cleared_lease_again(restored):
    host, replica = restored("server"), restored("fleet")
    # The server forgets an ended lease after a while, and would then take it for a new one.
    for lease in (host.home / LEASES).glob("*.open"):
        lease.unlink()

    with host.serve("--access tokens", replica.port_in("host.json")):
        assert [lease["lost"] for lease in open_leases(replica)] == [True]
        assert open_leases(host) == []


def test_a_final_backup_keeps_its_directory_disabled_and_can_be_moved(restored):
    assert restored("original").run(tour.CHECK, 1)["error"]["code"] == "ledger.moved"

    successor = restored("archive")
    successor.run("restore final.tar.gz --moved")
    successor.run(tour.CHECK)


@pytest.mark.parametrize(
    ("name", "expected"), [("moved", "nothing-running"), ("heir", "nothing-running"), ("twin", "unconfirmed")]
)
def test_a_stop_waits_for_the_original_of_a_restore_unless_it_moved_or_was_retired(restored, name, expected):
    host = restored(name)
    host.run("status")
    tour.decide(host, f"revoke-model {tour.MODEL}")
    assert confirmation(host)["outcome"] == expected
