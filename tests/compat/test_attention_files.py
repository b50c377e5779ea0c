"""The files that `attention_files.py` had a release write still have their effect."""

from board_files import UNTOLD, chat
from machine import Machine, fixtures_named, wait_for

restored = fixtures_named("attention")


def attention(host: Machine) -> list[str]:
    return [alert["kind"] for alert in host.run("status")["attention"]]


def test_a_failing_webhook_is_reported_until_it_accepts_what_it_missed(restored):
    host = restored("poster")
    assert "webhook_failing" in attention(host)

    with chat(host.port_in("webhook.json")) as (url, received), host.serve(f"--webhook {url}"):
        wait_for(lambda: "webhook_failing" not in attention(host), "the delivery")
        _, body = wait_for(lambda: received, "the webhook")[0]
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
