"""What a release's status had to point out is still pointed out."""

from pathlib import Path

import tour
from machine import Machine, fixtures_named, save
from support.ports import free_port
from support.waiting import wait_until
from test_board_files import UNTOLD, chat
from test_lease_files import enrol


def failing_webhook(program: Path, work: Path, saved: Path) -> None:
    """Nothing listened at the webhook's address when a proposal was made."""
    host = tour.found_alone(program, work / "poster")
    with host.serve(f"--webhook http://127.0.0.1:{free_port()}/"):
        wait_until((host.home / tour.LEDGER / "webhook.json").exists, "the server's first look")
        host.run(f"propose authorize-agent {UNTOLD} --title Waiting")
        wait_until(lambda: host.run("status")["webhook_failure"], "the failure")
    save(saved, poster=host)


def stopped_server(program: Path, work: Path, saved: Path) -> None:
    """A server announced its address, and was killed."""
    host = tour.found_alone(program, work / "announcer")
    port = free_port()
    peers = host.home / tour.LEDGER / "peers.json"
    with host.serve(f"--url http://127.0.0.1:{port}", port):
        wait_until(lambda: peers.exists() and "announced_here" in peers.read_text(), "the announcement")
    save(saved, announcer=host)


def unretired_original(program: Path, work: Path, saved: Path) -> None:
    """An enrolled installation was restored from its backup, and the operator said nothing about the original."""
    host = tour.found_alone(program, work / "original")
    enrol(host)
    host.run("backup ../backup.tar.gz --with-keys")

    twin = Machine(program, work / "twin", host.env)
    twin.run("restore ../backup.tar.gz")
    save(saved, twin=twin)


restored = fixtures_named("attention")


def attention(host: Machine) -> list[str]:
    return [alert["kind"] for alert in host.run("status")["attention"]]


def test_a_failing_webhook_is_reported_until_it_accepts_what_it_missed(restored):
    host = restored("poster")
    assert "webhook_failing" in attention(host)

    with chat(host.port_in("webhook.json")) as (url, received), host.serve(f"--webhook {url}"):
        wait_until(lambda: "webhook_failing" not in attention(host), "the delivery")
        _, body = wait_until(lambda: received, "the webhook")[0]
    assert UNTOLD.encode() in body


def test_an_announced_server_is_reported_while_it_is_down(restored):
    host = restored("announcer")
    assert "server_down" in attention(host)

    port = host.port_in("peers.json")
    with host.serve(f"--url http://127.0.0.1:{port}", port):
        assert "server_down" not in attention(host)


def test_the_original_of_a_restore_is_reported_until_it_is_retired(restored):
    host = restored("twin")
    assert "original_not_retired" in attention(host)

    (original,) = host.run("leases")["machines"]
    host.run(f"leases --clear {original['id']}")
    assert "original_not_retired" not in attention(host)
