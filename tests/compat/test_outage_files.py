"""Work that a release knew to be down, or about to fail, is still reported."""

import fcntl
import shutil
from pathlib import Path

import tour
from machine import Machine, fixtures_named, holding, save
from support.program import ROOT
from support.waiting import wait_until
from test_attention_files import attention
from test_lease_files import LATER, LEASES, renew


def replaced_version(program: Path, work: Path, saved: Path) -> None:
    """A release has retired the version that was running, and nobody has started the new one."""
    host = tour.found_alone(program, work / "replaced")
    tour.replace_a_running_version(host)
    save(saved, replaced=host)


def revoked_token(program: Path, work: Path, saved: Path) -> None:
    """A wrapper has ended because its token was revoked. Only its lease still names that token."""
    host = tour.found_alone(program, work / "revoker")
    token = host.run("token create wrapper --scope check --scope record")["secret"]
    with host.serve("--access tokens") as server:
        pod = Machine(program, work / "pod", host.env | {"ALTHING_URL": server.url, "ALTHING_TOKEN": token})
        with pod.background(tour.wrapped(tour.MODEL, "--tolerance 2s --grace 1s")) as process:
            wait_until(lambda: host.run("leases")["leases"], "the lease")
            host.run("token revoke wrapper")
            process.wait()
    save(saved, revoker=host)


def expired_certificate(program: Path, work: Path, saved: Path) -> None:
    host = tour.found_alone(program, work / "uncertified")
    certificate = ROOT / "tests/vectors/tls-expired-certificate.pem"
    key = Path(shutil.copy(ROOT / "tests/vectors/tls-renewed-key.pem", work))
    key.chmod(0o600)
    with host.serve(f"--tls-cert '{certificate}' --tls-key '{key}'"):
        wait_until(lambda: "expiring_certificate" in attention(host), "the warning")
    save(saved, uncertified=host)


restored = fixtures_named("outages")


def test_a_replaced_version_is_down_until_its_successor_starts(restored):
    host = restored("replaced")
    assert "outage" in attention(host)

    with host.background(tour.wrapped(tour.VERSIONED_MODEL, "--context version=2")):
        wait_until(lambda: "outage" not in attention(host), "the end of the outage")


def test_a_wrapper_that_lost_its_token_is_down(restored):
    host = restored("revoker")
    for lease in (host.home / LEASES).glob("*.open"):
        renew(lease, LATER)
    assert "outage" in attention(host)


def test_an_expired_certificate_is_reported_while_its_server_runs(restored):
    host = restored("uncertified")
    # The servers of every release share this lock. An exclusive holder is only looking for one.
    with holding(host.home / tour.LEDGER / "server.lock", fcntl.LOCK_SH):
        assert "expiring_certificate" in attention(host)
