"""Members upgrade at different times: real processes of a release beside those of this tree."""

import os
from pathlib import Path

import pytest
import tour
from machine import CURRENT, ROOT, Machine, free_port, wait_for

RELEASED = Path(os.environ["ALTHING_RELEASED"])
OLD = RELEASED / "althing"
both_ways = pytest.mark.parametrize("programs", [(OLD, CURRENT), (CURRENT, OLD)], ids=["old-host", "new-host"])


@pytest.fixture
def group(programs, tmp_path):
    host, replica = Machine(programs[0], tmp_path / "host"), Machine(programs[1], tmp_path / "replica")
    tour.found(host, replica)
    tour.decide(host, f"authorize-model {tour.MODEL}")
    return host, replica


def assert_in_step(host, replica):
    status = replica.run("status")
    assert (status["trouble"], status["kept"], status["missing"]) == (None, [], [])
    assert replica.run("replay")["state_hash"] == host.run("replay")["state_hash"]


@both_ways
def test_a_replica_votes_cosigns_and_enforces_a_revocation(group):
    host, replica = group
    with host.serve("--access tokens") as upstream:
        replica.run(f"join {upstream.url}")
        with replica.serve() as local:

            def check():
                return local.attempt(f"/v1/check?{tour.QUERY}")[1]

            wait_for(lambda: check().get("allowed"), "the grant")
            proposal = replica.run(f"propose revoke-model {tour.MODEL} --title Stop --approve")["proposal_id"]
            assert host.run(f"vote {proposal} approve --as ada")["status"] == "passed"
            wait_for(lambda: check().get("reason") == "revoked", "the revocation")
        assert_in_step(host, replica)
        assert replica.run("status")["seen"]["is_settled"]


@both_ways
def test_the_group_fails_over_to_the_other_version(group):
    host, replica = group
    with host.serve("--access tokens") as upstream:
        replica.run(f"join {upstream.url}")
    port = free_port()
    replica.run(f"host stand --url http://127.0.0.1:{port}")
    with replica.serve("--access tokens", port) as successor:
        host.run(f"host sign {successor.url} --as ada")
        tour.decide(host, f"revoke-model {tour.MODEL}")
        assert replica.run(tour.CHECK, 3)["reason"] == "revoked"


@pytest.mark.parametrize("programs", [(OLD, OLD)], ids=["old"])
def test_members_upgrade_in_place_one_after_the_other(group):
    host, replica = group
    port = free_port()
    with host.serve("--access tokens", port) as upstream:
        replica.run(f"join {upstream.url}")
    for number, machine in enumerate([replica, host]):
        assert (
            replica.run(f"propose authorize-agent did:example:a{number} --title T", 1)["error"]["code"] == "host.kept"
        )
        machine.program = CURRENT
        with host.serve("--access tokens", port):
            assert_in_step(host, replica)
        assert host.run(f"proposal show did:example:a{number}")["status"] == "open"


@pytest.mark.parametrize("programs", [(CURRENT, OLD)], ids=["new-host"])
def test_an_old_process_is_named_beside_a_newer_one_of_its_member(group):
    host, replica = group
    with host.serve("--access tokens") as upstream:
        replica.run(f"join {upstream.url}")
        with replica.serve():
            replica.program = CURRENT
            replica.run("status")
            tour.decide(host, "authorize-agent did:example:agent")
            wait_for(lambda: "beside a newer one" in str(host.run("status")), "the old server")


@both_ways
def test_a_receipt_verifies_with_the_other_version(group):
    host, reader = group
    grant = tour.decide(host, "authorize-agent did:example:agent")
    host.run(f"receipt create {grant} --as ada --as bea --out ../receipt.json")
    ledger = host.run("verify")["ledger"]
    assert reader.run(f"check did:example:agent --kind agent --receipt ../receipt.json --group {ledger}")["allowed"]


@both_ways
def test_the_python_package_works_with_the_other_version(group):
    host, client = group
    script = f"""
assert althing.audited("{tour.MODEL}", request=lambda: "mixed", on_failure="raise")(lambda: 7)() == 7
try:
    althing.audited("did:example:other")(lambda: exit("ran without a grant"))()
except althing.NotAllowed:
    pass
"""
    token = host.run("token create app --scope check --scope record")["secret"]
    with host.serve("--access tokens") as server:
        source = RELEASED / "source" if client.program == OLD else ROOT
        client.python(source, script, ALTHING_URL=server.url, ALTHING_TOKEN=token)
    assert len(host.lines("records find --request mixed")) == 1
