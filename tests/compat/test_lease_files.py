"""What a release kept about silent processes and machines still has its effect."""

import json
import os
import shutil
from datetime import datetime
from pathlib import Path

import pytest
import tour
from machine import WRITTEN, Machine, clock_at, fixtures_named, save
from support.ports import free_port
from support.waiting import wait_until
from test_stop_files import UNEXPIRED

LEASES = f"{tour.LEDGER}/leases-v1"
# By this time, every lease from the start of a scenario is lost.
LATER = "2025-02-01T01:30:00Z"


def kill_a_wrapper(machine: Machine, options: str = UNEXPIRED) -> None:
    with machine.background(tour.wrapped(tour.MODEL, options)):
        wait_until(lambda: machine.run("leases")["leases"], "the lease")
        machine.run("status")


def kill_a_wrapper_on_a_replica(program: Path, work: Path, options: str = UNEXPIRED) -> tuple[Machine, Machine]:
    """Returns a host and its replica, which follows it with a token. They share a clock."""
    host = tour.found_alone(program, work / "server")
    replica = Machine(program, work / "fleet", host.env)
    token = host.run("token create fleet --scope read --scope record")["secret"]
    with host.serve("--access tokens", free_port()) as server:
        replica.run(f"join {server.url} --token {token}")
        kill_a_wrapper(replica, options)
    return host, replica


def enrol(host: Machine) -> None:
    """Serves until the enrolment is stored. The key that signed it is noted last."""
    progress = host.home / tour.LEDGER / "confirming.json"
    with host.serve():
        wait_until(lambda: progress.exists() and json.loads(progress.read_text())["content"]["key"], "the enrolment")
    assert any((host.home / tour.LEDGER).glob("confirmations-v1/*[0-9]"))


def renew(file: Path, moment: str) -> None:
    """The modification time of a lease's file is its last renewal. Git does not store that."""
    timestamp = datetime.fromisoformat(moment).timestamp()
    os.utime(file, (timestamp, timestamp))


def killed(program: Path, work: Path, saved: Path) -> None:
    """A killed wrapper has left its lease behind. Later the model is revoked, and the operator clears the lease."""
    host = tour.found_alone(program, work / "killed")
    kill_a_wrapper(host)
    save(saved, killed=host)

    host.env = clock_at(LATER)
    stop = tour.decide(host, f"revoke-model {tour.MODEL}")
    assert host.run("leases --clear lost")["cleared"] == 1
    host.run(f"receipt create --stop {stop} --as ada --out declared.json")
    save(saved, declared=host)


def outlasted(program: Path, work: Path, saved: Path) -> None:
    """A cleared lease was last seen after its model had been revoked and approved again."""
    host = tour.found_alone(program, work / "outlasted")
    kill_a_wrapper(host)
    tour.decide(host, f"revoke-model {tour.MODEL}")
    tour.decide(host, f"authorize-model {tour.MODEL}")
    (lease,) = (host.home / LEASES).glob("*.open")
    renew(lease, "2025-02-01T01:20:00Z")

    host.env = clock_at(LATER)
    assert host.run("leases --clear lost")["cleared"] == 1
    save(saved, outlasted=host)


def gate(program: Path, work: Path, saved: Path) -> None:
    """A server was killed while it held a lease for a client of its gate."""
    host = tour.found_alone(program, work / "gate")
    with host.serve() as server:
        server.ask(f"/v1/gate?{tour.QUERY}")
        wait_until(lambda: host.run("leases")["leases"], "the lease")
    save(saved, gate=host)


def fleet(program: Path, work: Path, saved: Path) -> None:
    """A replica with a token has reported a lost lease to its server, whose operator has cleared it."""
    host, replica = kill_a_wrapper_on_a_replica(program, work)

    host.env.update(clock_at(LATER))
    with host.serve("--access tokens", replica.port_in("host.json")):
        replica.run("status")
        assert host.run("leases --clear lost")["cleared"] == 1
    save(saved, server=host, fleet=replica)


def successors(program: Path, work: Path, saved: Path) -> None:
    """An enrolled installation has made a final backup. Nothing has run yet on the three restores of it."""
    host = tour.found_alone(program, work / "original")
    enrol(host)
    spare = Machine(program, work / "archive", host.env)
    host.run("backup ../archive/final.tar.gz --final --with-keys")
    save(saved, original=host, archive=spare)

    for name, option in [("moved", "--moved"), ("heir", "--retire-original"), ("twin", "")]:
        successor = Machine(program, work / name, host.env)
        successor.run(f"restore ../archive/final.tar.gz {option}")
        save(saved, **{name: successor})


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
