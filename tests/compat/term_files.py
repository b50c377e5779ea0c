"""Makes a release write leases that expire, and the mark of a refused token. `test_term_files.py` reads them."""

from pathlib import Path

import tour
from backup_files import found_alone
from lease_files import LATER, LEASES, kill_a_wrapper, kill_a_wrapper_on_a_replica, renew
from machine import Machine, clock_at, free_port
from stop_files import save

# A lease with a tolerance of 30 seconds that was last renewed at this time has just expired by `LATER`.
LAST_RENEWAL = "2025-02-01T01:29:00Z"


def term(program: Path, work: Path, saved: Path) -> None:
    """A wrapper that tolerates an outage of one hour was killed."""
    host = found_alone(program, work / "killed")
    kill_a_wrapper(host, "--tolerance 3600")
    save(saved, killed=host)


def forwarded_expiry(program: Path, work: Path, saved: Path) -> None:
    """A replica with a token has told its server that a lease has expired."""
    host, replica = kill_a_wrapper_on_a_replica(program, work, "--tolerance 30")
    (lease,) = (replica.home / LEASES).glob("*.open")
    renew(lease, LAST_RENEWAL)

    host.env.update(clock_at(LATER))
    with host.serve("--access tokens", replica.port_in("host.json")):
        replica.run("status")
        assert host.run("leases")["leases"] == []
    save(saved, server=host, fleet=replica)


def refused_token(program: Path, work: Path, saved: Path) -> None:
    """A replica has found that its token was revoked."""
    host = found_alone(program, work / "issuer")
    replica = Machine(program, work / "refused", host.env)
    token = host.run("token create fleet --scope read")["secret"]
    with host.serve("--access tokens", free_port()) as server:
        replica.run(f"join {server.url} --token {token}")
        host.run(f"token revoke {host.run('token list')['tokens'][0]['id']}")
        replica.run(tour.CHECK, 1)
    save(saved, issuer=host, refused=replica)
