"""What a release kept about a retired or reinstalled machine still has its effect."""

import json
import shutil
from pathlib import Path

import tour
from machine import WRITTEN, Machine, clock_at, fixtures_named, save
from support.ports import free_port
from support.waiting import wait_until
from test_attention_files import attention
from test_lease_files import LATER, LEASES, kill_a_wrapper, renew

KEYS = ".local/share/althing/keys"
SPARE = "did:example:spare"
RUN_SPARE = f"run {SPARE} --kind model -- /bin/true"


def with_the_keys_of(member: Machine, home: Path) -> Machine:
    shutil.copytree(member.home / KEYS, home / KEYS)
    return Machine(member.program, home, member.env)


def refusal_to_start(machine: Machine) -> str:
    result = machine.attempt(RUN_SPARE)
    assert result.returncode == 1, result
    return result.stdout + result.stderr


def returning(program: Path, work: Path, saved: Path) -> None:
    """A machine was retired while a stop waited for its lost wrapper. Cut off, it has enrolled under a new id."""
    clock = clock_at(WRITTEN)
    host = Machine(program, work / "host", clock)
    replica = Machine(program, work / "returning", clock)
    tour.found(host, replica)
    laptop = with_the_keys_of(replica, work / "laptop")
    for model in (tour.MODEL, SPARE):
        tour.decide(host, f"authorize-model {model}")

    with host.serve(port=free_port()) as server:
        replica.run(f"join {server.url}")
        kill_a_wrapper(replica, "--tolerance 3600")
        tour.decide(host, f"revoke-model {tour.MODEL}")
        replica.run("status")

        laptop.run(f"join {server.url}")
        laptop.run("status")
        laptop.run(f"leases --clear {replica.run('leases')['this_machine']}")
        replica.run("status")

    assert "replica.unlisted" in refusal_to_start(replica)
    save(saved, host=host, returning=replica)


def reinstalled(program: Path, work: Path, saved: Path) -> None:
    """A member's server was set up again at the same address, and nobody has retired its old installation."""
    clock = clock_at(WRITTEN)
    host = Machine(program, work / "upstream", clock)
    old = Machine(program, work / "wiped", clock)
    tour.found(host, old)
    port = free_port()
    url = f"http://127.0.0.1:{port}"

    def is_known_to_the_host() -> bool:
        peers = host.home / tour.LEDGER / "peers.json"
        enrolments = (host.home / tour.LEDGER / "confirmations-v1").glob("*[0-9]")
        return peers.exists() and url in peers.read_text() and len(list(enrolments)) == 2

    with host.serve(port=free_port()) as server:
        old.run(f"join {server.url}")
        with old.serve(f"--url {url}", port):
            wait_until(is_known_to_the_host, "the address and the enrolment")

        new = with_the_keys_of(old, work / "reinstalled")
        new.run(f"join {server.url}")
        with new.serve(f"--url {url}", port):
            wait_until(lambda: "reinstalled" in attention(new), "the warning")

    (new.home / "predecessor").write_text(old.run("leases --offline")["this_machine"])
    save(saved, upstream=host, reinstalled=new)


restored = fixtures_named("installations")


def keeping_its_id(machine: Machine) -> Machine:
    """An upgrade keeps an installation's id. An unpacked copy does so only if it is marked as moved."""
    file = machine.home / tour.LEDGER / "confirming.json"
    stored = json.loads(file.read_text())
    stored["content"]["original"] = "moved"
    file.write_text(json.dumps(stored))
    return machine


def test_a_returning_machine_starts_no_model_until_the_group_has_heard_of_it(restored):
    replica = keeping_its_id(restored("returning"))
    assert "replica.unlisted" in refusal_to_start(replica)

    with restored("host").serve(port=replica.port_in("host.json")):
        replica.run(RUN_SPARE)
    replica.run(RUN_SPARE)


def test_a_returned_machine_completes_the_report_of_its_retired_id(restored):
    host = restored("host")
    replica = keeping_its_id(restored("returning"))
    # The lost wrapper's lease has expired since.
    (lease,) = (replica.home / LEASES).glob("*.open")
    renew(lease, LATER)

    def report():
        (stop,) = host.run("status")["confirmations"]
        (cid,) = (member for member in stop["members"] if member["member"] == "cid")
        return cid

    assert report()["outcome"] == "still-running"
    with host.serve(port=replica.port_in("host.json")):
        replica.run("status")
        wait_until(lambda: report()["outcome"] == "stopped", "the report")
    assert report()["last_stopped_at"].startswith("2025-02-01T02:30:25")


def test_a_reinstalled_server_is_reported_until_its_predecessor_is_retired(restored):
    replica = keeping_its_id(restored("reinstalled"))
    with restored("upstream").serve(port=replica.port_in("host.json")):
        assert "reinstalled" in attention(replica)
        replica.run(f"leases --clear {(replica.home / 'predecessor').read_text()}")
        assert "reinstalled" not in attention(replica)
