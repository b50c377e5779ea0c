"""What a release noted about its exchanges with other machines still counts."""

from pathlib import Path

import pytest
import tour
from machine import WRITTEN, Machine, clock_at, fixtures_named, save
from support.ports import free_port
from support.program import Runner
from support.waiting import wait_until
from test_anchor_files import found_without_grants
from test_stop_files import found_small
from test_version_files import MODEL, call

OUTDATED = "0.1.2"
CHECK = f"check {MODEL} --kind model --context version=2 --offline"


def last_exchanges(program: Path, work: Path, saved: Path) -> None:
    """Cid last reached the host on 28 January, and bea's server on 1 February.

    Then the host is back. Cid calls version 1 and then version 2, and tells the host.
    """
    clock = clock_at("2025-01-28T01:00:00Z")
    members = {name: Machine(program, work / name, clock) for name in ("ada", "bea", "cid")}
    host, bea, cid = members.values()
    host_port = found_small(members)
    port = free_port()
    announced = f"--url http://127.0.0.1:{port}"

    with host.serve(port=host_port), bea.serve(announced, port):
        for version in ("1", "2"):
            vote = host.run(f"propose authorize-model {MODEL} --scope version={version} --title Title --approve")
            assert cid.run(f"vote {vote['proposal_id']} approve")["status"] == "passed"
        wait_until(lambda: "bea" in cid.run("status")["reach"]["reached"], "bea's address")
    save(saved, synced=cid)

    clock.update(clock_at(WRITTEN))
    contacts = cid.home / tour.LEDGER / "contacts.json"
    with bea.serve(announced, port), cid.serve():
        wait_until(lambda: "2025-02-01" in contacts.read_text(), "bea's answer")
    save(saved, answered=cid)

    with host.serve(port=host_port):
        for version in ("1", "2"):
            call(cid, version, f"call-{version}")
        with cid.serve("--share-use"):
            wait_until(lambda: any((host.home / tour.LEDGER).glob("in-use-v1/*[0-9]")), "cid's list")
    save(saved, informed=host)


def outdated_client(program: Path, work: Path, saved: Path) -> None:
    """A server has refused the lease of a client that is too old."""
    host = found_without_grants(program, work / "refusing")
    lease = {
        "id": "00000000-0000-4000-8000-000000000001",
        "point": "run",
        "kind": "model",
        "subject": tour.MODEL,
        "context": {},
        "entry": 1,
        "machine": "ward-3",
        "started_at": "2025-02-01T01:00:00.000000Z",
        "is_recorded": False,
    }
    with host.serve("--access tokens") as server:
        server.token = host.run("token create fleet --scope read --scope record")["secret"]
        _, answer = server.attempt("/v1/leases", {"leases": [lease]}, {"User-Agent": f"althing/{OUTDATED}"})
    assert answer["code"] == "client.upgrade-required"
    save(saved, refusing=host)


restored = fixtures_named("exchanges")


@pytest.mark.parametrize(("name", "last_day"), [("synced", "2025-02-04"), ("answered", "2025-02-08")])
def test_the_seven_days_count_from_the_last_exchange_before_the_upgrade(restored, name, last_day):
    replica = restored(name)
    replica.env = clock_at(f"{last_day}T00:00:00Z")
    replica.run(CHECK)

    replica.env = clock_at(f"{last_day}T02:00:00Z")
    assert replica.run(CHECK, 1)["error"]["code"] == "host.silent"


def test_a_refused_client_stays_listed_with_its_version(restored):
    machines = restored("refusing").run("leases")["machines"]
    assert [machine["outdated_version"] for machine in machines if machine["name"] == "ward-3"] == [OUTDATED]


def test_a_members_list_tells_voters_which_version_it_has_only_called(restored):
    host = restored("informed")
    runner = Runner(host.program, {"HOME": str(host.home), **host.env}, host.home)
    assert "called in the last day at cid" in " ".join(runner.output("status", MODEL).split())
