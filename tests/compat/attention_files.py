"""Makes a release write what its status has to point out later. `test_attention_files.py` reads it."""

from pathlib import Path

import tour
from backup_files import found_alone
from board_files import UNTOLD
from machine import Machine, free_port, wait_for
from stop_files import save


def failing_webhook(program: Path, work: Path, saved: Path) -> None:
    """Nothing listened at the webhook's address when a proposal was made."""
    host = found_alone(program, work / "poster")
    with host.serve(f"--webhook http://127.0.0.1:{free_port()}/"):
        wait_for((host.home / tour.LEDGER / "webhook.json").exists, "the server's first look")
        host.run(f"propose authorize-agent {UNTOLD} --title Waiting")
        wait_for(lambda: host.run("status")["webhook_failure"], "the failure")
    save(saved, poster=host)


def stopped_server(program: Path, work: Path, saved: Path) -> None:
    """A server announced its address, and was killed."""
    host = found_alone(program, work / "announcer")
    port = free_port()
    peers = host.home / tour.LEDGER / "peers.json"
    with host.serve(f"--url http://127.0.0.1:{port}", port):
        wait_for(lambda: peers.exists() and "announced_here" in peers.read_text(), "the announcement")
    save(saved, announcer=host)


def unretired_original(program: Path, work: Path, saved: Path) -> None:
    """An enrolled installation was restored from its backup, and the operator said nothing about the original."""
    host = found_alone(program, work / "original")
    with host.serve():
        wait_for(lambda: any((host.home / tour.LEDGER).glob("confirmations-v1/*")), "the enrolment")
    host.run("backup ../backup.tar.gz --with-keys")

    twin = Machine(program, work / "twin", host.env)
    twin.run("restore ../backup.tar.gz")
    save(saved, twin=twin)
