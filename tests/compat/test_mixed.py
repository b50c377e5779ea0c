"""Members upgrade at different times: real processes of a release beside those of this tree."""

import os
import subprocess
from pathlib import Path

import pytest
import tour
from machine import CURRENT, ROOT, TIMEOUT, Machine, free_port, wait_for
from stop_files import STOP, found_four

RELEASED = Path(os.environ["ALTHING_RELEASED"])
OLD = RELEASED / "althing"
IS_0_1_0 = "0.1.0" in subprocess.check_output([OLD, "--version"], text=True)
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


@pytest.mark.skipif(IS_0_1_0, reason="0.1.0 has no pending stops")
@both_ways
def test_a_stop_travels_between_versions_without_the_host_and_is_confirmed(programs, tmp_path):
    names = ("host", "bea", "cid", "dan")
    members = [Machine(program, tmp_path / name) for program, name in zip(programs * 2, names, strict=True)]
    host, bea, cid, dan = members
    host_port, port = found_four(members), free_port()
    command = tour.wrapped(tour.MODEL)
    with bea.serve(f"--url http://127.0.0.1:{port}", port), cid.serve(), cid.background(command) as run:
        with host.serve(port=host_port):
            for machine in (cid, dan):
                wait_for(lambda machine=machine: "bea" in machine.run("status")["reach"]["reached"], "bea's address")
            wait_for(lambda: cid.run("leases")["leases"], "the lease")

        cid.run(STOP, 3)
        wait_for(lambda: dan.run("status")["pending_stops"], "cid's proposal")
        assert dan.run(STOP)["stopped"]
        assert run.wait(TIMEOUT) == 3
        wait_for(lambda: bea.attempt(tour.CHECK).returncode == 3, "the stop at bea")

        def is_confirmed_by_cid():
            # Only cid ran the model.
            stops = host.run("status")["confirmations"]
            return any(member["outcome"] == "stopped" for stop in stops for member in stop["members"])

        with host.serve(port=host_port):
            wait_for(lambda: "frozen" in host.attempt(tour.CHECK).stdout, "the host to hear of the stop")
            wait_for(lambda: not host.run("status")["pending_stops"], "the host to record it")
            wait_for(is_confirmed_by_cid, "cid's confirmation")


@pytest.mark.skipif(not IS_0_1_0, reason="later releases report their version")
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
