"""A release's leases still expire, and its mark of a refused token still has its effect."""

import json
import time
from datetime import UTC, datetime
from pathlib import Path

import pytest
import releases
import tour
from machine import WRITTEN, Machine, clock_at, fixtures_named, save
from support.ports import free_port
from test_lease_files import LATER, LEASES, kill_a_wrapper, kill_a_wrapper_on_a_replica, renew

# A lease with a tolerance of 30 seconds that was last renewed at this time has just expired by `LATER`.
LAST_RENEWAL = "2025-02-01T01:29:00Z"


def term(program: Path, work: Path, saved: Path) -> None:
    """A wrapper that tolerates an outage of one hour was killed."""
    host = tour.found_alone(program, work / "killed")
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
    host = tour.found_alone(program, work / "issuer")
    replica = Machine(program, work / "refused", host.env)
    token = host.run("token create fleet --scope read")["secret"]
    with host.serve("--access tokens", free_port()) as server:
        replica.run(f"join {server.url} --token {token}")
        host.run(f"token revoke {host.run('token list')['tokens'][0]['id']}")
        replica.run(tour.CHECK, 1)
    save(saved, issuer=host, refused=replica)


restored = fixtures_named("terms")
restored_with_clock = fixtures_named("clocks")


# The expiry follows the last renewal by the tolerance, five seconds of grace and a margin of 20 seconds.
@pytest.mark.parametrize(("renewed", "expected"), [("2025-02-01T02:30:00Z", ["2025-02-01T03:30:25"]), (WRITTEN, [])])
def test_a_silent_lease_expires_after_its_own_term(restored, renewed, expected):
    host = restored("killed")
    (lease,) = (host.home / LEASES).glob("*.open")
    renew(lease, renewed)
    assert [lease["expires_at"].removesuffix(".000000Z") for lease in host.run("leases")["leases"]] == expected


@pytest.mark.parametrize(("is_same_boot", "expected"), [(True, ["2025-02-01T03:30:25.000000Z"]), (False, [])])
def test_a_step_of_the_clock_lengthens_a_term_until_a_reboot(restored_with_clock, is_same_boot, expected):
    host = restored_with_clock("killed")
    (lease,) = (host.home / LEASES).glob("*.open")
    text = lease.read_text()
    stored = json.loads(text)["clock"]

    # The values belong to the machine that wrote the fixture. These say that this one's clock has jumped by an hour.
    boot = releases.THIS_BOOT if is_same_boot else stored["boot"]
    origin = datetime.fromtimestamp(time.time() - time.monotonic() + int(host.env["FAKETIME"]) - 3600, UTC)
    lease.write_text(text.replace(stored["boot"], boot).replace(stored["origin"], f"{origin:%Y-%m-%dT%H:%M:%S.%fZ}"))
    renew(lease, LATER)
    assert [lease["expires_at"] for lease in host.run("leases")["leases"]] == expected


def test_a_replica_does_not_send_an_expiry_again(restored):
    host, replica = restored("server"), restored("fleet")
    (lease,) = (replica.home / LEASES).glob("*.open")
    renew(lease, LAST_RENEWAL)
    # The server forgets an ended lease after a while, and would then record it as a new one.
    for copy in (host.home / LEASES).glob(f"{lease.stem}.*"):
        copy.unlink()
    host.run("status")
    recorded = host.lines("records export")

    with host.serve("--access tokens", replica.port_in("host.json")):
        assert replica.run("status")["trouble"] is None
        host.run("status")
        assert host.lines("records export") == recorded


def test_a_replica_whose_token_was_refused_allows_nothing_until_it_has_a_new_one(restored):
    host, replica = restored("issuer"), restored("refused")
    # The server is down, so only the mark can tell of the refusal.
    assert replica.run(tour.CHECK, 1)["error"]["code"] == "replica.token-refused"

    token = host.run("token create second --scope read")["secret"]
    with host.serve("--access tokens", replica.port_in("host.json")) as server:
        replica.run(f"join {server.url} --token {token}")
        replica.run(tour.CHECK)
