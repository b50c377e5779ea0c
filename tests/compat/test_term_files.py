"""The files that `term_files.py` had a release write still have their effect."""

import pytest
import tour
from lease_files import LEASES, renew
from machine import WRITTEN, fixtures_named
from term_files import LAST_RENEWAL

restored = fixtures_named("terms")


# The expiry follows the last renewal by the tolerance, five seconds of grace and a margin of 20 seconds.
@pytest.mark.parametrize(("renewed", "expected"), [("2025-02-01T02:30:00Z", ["2025-02-01T03:30:25"]), (WRITTEN, [])])
def test_a_silent_lease_expires_after_its_own_term(restored, renewed, expected):
    host = restored("killed")
    (lease,) = (host.home / LEASES).glob("*.open")
    renew(lease, renewed)
    assert [lease["expires_at"].removesuffix(".000000Z") for lease in host.run("leases")["leases"]] == expected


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
