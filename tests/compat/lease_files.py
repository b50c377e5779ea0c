"""Makes a release write what it keeps about silent processes and machines. `test_lease_files.py` reads it."""

import os
from datetime import datetime
from pathlib import Path

import tour
from backup_files import found_alone
from machine import Machine, clock_at, free_port, wait_for
from stop_files import UNEXPIRED, save

LEASES = f"{tour.LEDGER}/leases-v1"
# By this time, every lease from the start of a scenario is lost.
LATER = "2025-02-01T01:30:00Z"


def kill_a_wrapper(machine: Machine, options: str = UNEXPIRED) -> None:
    with machine.background(tour.wrapped(tour.MODEL, options)):
        wait_for(lambda: machine.run("leases")["leases"], "the lease")
        machine.run("status")


def kill_a_wrapper_on_a_replica(program: Path, work: Path, options: str = UNEXPIRED) -> tuple[Machine, Machine]:
    """Returns a host and its replica, which follows it with a token. They share a clock."""
    host = found_alone(program, work / "server")
    replica = Machine(program, work / "fleet", host.env)
    token = host.run("token create fleet --scope read --scope record")["secret"]
    with host.serve("--access tokens", free_port()) as server:
        replica.run(f"join {server.url} --token {token}")
        kill_a_wrapper(replica, options)
    return host, replica


def renew(file: Path, moment: str) -> None:
    """The modification time of a lease's file is its last renewal. Git does not store that."""
    timestamp = datetime.fromisoformat(moment).timestamp()
    os.utime(file, (timestamp, timestamp))


def killed(program: Path, work: Path, saved: Path) -> None:
    """A killed wrapper has left its lease behind. Later the model is revoked, and the operator clears the lease."""
    host = found_alone(program, work / "killed")
    kill_a_wrapper(host)
    save(saved, killed=host)

    host.env = clock_at(LATER)
    stop = tour.decide(host, f"revoke-model {tour.MODEL}")
    assert host.run("leases --clear lost")["cleared"] == 1
    host.run(f"receipt create --stop {stop} --as ada --out declared.json")
    save(saved, declared=host)


def outlasted(program: Path, work: Path, saved: Path) -> None:
    """A cleared lease was last seen after its model had been revoked and approved again."""
    host = found_alone(program, work / "outlasted")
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
    host = found_alone(program, work / "gate")
    with host.serve() as server:
        server.ask(f"/v1/gate?{tour.QUERY}")
        wait_for(lambda: host.run("leases")["leases"], "the lease")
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
    host = found_alone(program, work / "original")
    with host.serve():
        wait_for(lambda: any((host.home / tour.LEDGER).glob("confirmations-v1/*")), "the enrolment")
    spare = Machine(program, work / "archive", host.env)
    host.run("backup ../archive/final.tar.gz --final --with-keys")
    save(saved, original=host, archive=spare)

    for name, option in [("moved", "--moved"), ("heir", "--retire-original"), ("twin", "")]:
        successor = Machine(program, work / name, host.env)
        successor.run(f"restore ../archive/final.tar.gz {option}")
        save(saved, **{name: successor})
