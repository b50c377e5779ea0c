"""Members upgrade at different times: real processes of the latest release beside those of this tree."""

import contextlib
import csv
import io
import json
import os
import subprocess
import sys
import time
from pathlib import Path

import pytest
import tour
from machine import RESUMED, Machine, clock_at
from peer_proxy import PeerProxy
from releases import restore
from support.ports import free_port
from support.program import ALTHING as CURRENT
from support.program import ROOT
from support.waiting import TIMEOUT_SECONDS, wait_until
from test_stop_files import found_four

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


def test_the_releases_rows_are_not_recorded_again_and_it_verifies_them_after_an_erasure(tmp_path):
    old = tour.found_alone(OLD, tmp_path / "host")
    new = Machine(CURRENT, old.home, clock_at("2025-02-01T03:00:00Z"))
    record = f"record prediction --subject {tour.MODEL}"
    rows = [
        {"at": "2025-02-01T00:00:00.000001Z", "user": "ana", "prompt": "Help", "to": {"mail": "eva@example.org"}},
        {"at": "2025-02-01T00:00:01Z", "request": "r1", "prompt": "Help"},
    ]
    log = "".join(json.dumps(row) + "\n" for row in rows)
    for name in "log.jsonl", "other.jsonl":
        (old.home / name).write_text(log)
    assert old.run(f"{record} log.jsonl")["recorded"] == 2

    for source in "log.jsonl", "other.jsonl", "-":
        assert new.run(f"{record} {source}", stdin=log)["recorded"] == 0, source
    (new.home / "log.jsonl").write_text(log + json.dumps({"user": "ana", "prompt": "More"}) + "\n")
    assert new.run(f"{record} log.jsonl")["recorded"] == 1
    report = new.run("records forget ana")
    assert (report["unlinked"], report["erased"], report["readable"]) == (2, 2, 0)
    old.env = new.env
    old.run("records verify")


@both_ways
def test_a_replica_votes_cosigns_and_enforces_a_revocation(group):
    host, replica = group
    with host.serve("--access tokens") as upstream:
        replica.run(f"join {upstream.url}")
        with replica.serve() as local:

            def check():
                return local.attempt(f"/v1/check?{tour.QUERY}")[1]

            wait_until(lambda: check().get("allowed"), "the grant")
            proposal = replica.run(f"propose revoke-model {tour.MODEL} --title Stop --approve")["proposal_id"]
            assert host.run(f"vote {proposal} approve --as ada")["status"] == "passed"
            wait_until(lambda: check().get("reason") == "revoked", "the revocation")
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


@both_ways
def test_a_stop_travels_between_versions_without_the_host_and_is_confirmed(programs, tmp_path):
    names = ("host", "bea", "cid", "dan")
    members = [Machine(program, tmp_path / name) for program, name in zip(programs * 2, names, strict=True)]
    host, bea, cid, dan = members
    host_port, port = found_four(members), free_port()
    command = tour.wrapped(tour.MODEL)
    with bea.serve(f"--url http://127.0.0.1:{port}", port), cid.serve(), contextlib.ExitStack() as wrappers:
        with host.serve(port=host_port):
            # A replica's first model starts only in contact with the group.
            run = wrappers.enter_context(cid.background(command))
            for machine in (cid, dan):
                wait_until(lambda machine=machine: "bea" in machine.run("status")["reach"]["reached"], "bea's address")
            wait_until(lambda: cid.run("leases")["leases"], "the lease")

        cid.run(tour.freezing(tour.MODEL), 3)
        wait_until(lambda: dan.run("status")["pending_stops"], "cid's proposal")
        assert dan.run(tour.freezing(tour.MODEL))["stopped"]
        assert run.wait(TIMEOUT_SECONDS) == 3
        wait_until(lambda: bea.attempt(tour.CHECK).returncode == 3, "the stop at bea")

        def is_confirmed_by_cid():
            # Only cid ran the model.
            stops = host.run("status")["confirmations"]
            return any(member["outcome"] == "stopped" for stop in stops for member in stop["members"])

        with host.serve(port=host_port):
            wait_until(lambda: "frozen" in host.attempt(tour.CHECK).stdout, "the host to hear of the stop")
            wait_until(lambda: not host.run("status")["pending_stops"], "the host to record it")
            wait_until(is_confirmed_by_cid, "cid's confirmation")


@both_ways
def test_a_poll_carries_a_stop_between_the_versions(programs: tuple[Path, Path], tmp_path: Path) -> None:
    peer, poller = programs
    names = {"host": peer, "bea": peer, "cid": poller, "dan": poller}
    host, bea, cid, dan = members = [Machine(program, tmp_path / name) for name, program in names.items()]
    host_port = found_four(members)

    port = free_port()
    with PeerProxy(port) as proxy, bea.serve(f"--url {proxy.url}", port), cid.serve() as local:
        with host.serve(port=host_port):
            for machine in (cid, dan):
                wait_until(lambda machine=machine: "bea" in machine.run("status")["reach"]["reached"], "bea's address")
        dan.run(tour.freezing(tour.MODEL), 3)
        wait_until(lambda: cid.run("--offline status")["pending_stops"], "dan's proposal")
        cid_id = next(node["id"] for node in cid.run("--offline members")["nodes"] if node["name"] == "cid")
        wait_until(lambda: proxy.is_polled_by(cid_id), "cid's poll")

        proxy.refuses_exchanges = True
        assert bea.run(tour.freezing(tour.MODEL))["stopped"]
        wait_until(lambda: local.attempt(f"/v1/check?{tour.QUERY}")[1].get("reason") == "frozen", "the stop at cid")
        assert cid.run(f"--offline {tour.CHECK}", 3)["reason"] == "frozen"

    assert proxy.has_carried_statements_to(cid_id)


def lose_a_wrapper(machine):
    """Kills a wrapper, and makes its lease look a minute old."""
    with machine.background(tour.wrapped(tour.MODEL, "--tolerance 600")):
        wait_until(lambda: machine.run("leases")["leases"], "the lease")
        machine.run("status")
    age_leases(machine, 60)


def age_leases(machine, seconds):
    for lease in (machine.home / "althing-ledger/leases-v1").glob("*.open"):
        os.utime(lease, (time.time() - seconds,) * 2)


def cid_in(stop):
    (member,) = (member for member in stop["members"] if member["member"] == "cid")
    return member


def read_by_the_old_host(host, replica, stop, expected):
    """What the old host says of cid. Its status and its reading of either version's receipt have to agree."""

    def outcome():
        replica.run("status")
        (found,) = (cid_in(found) for found in host.run("status")["confirmations"] if found["proposal"] == stop)
        return found if expected.items() <= found.items() else None

    shown = wait_until(outcome, f"the outcome {expected}")
    ledger = host.run("verify")["ledger"]
    for maker in (OLD, CURRENT):
        receipt = host.home / "stop.json"
        receipt.unlink(missing_ok=True)
        Machine(maker, host.home).run(f"receipt create --stop {stop} --as ada --as bea --out {receipt}")
        assert cid_in(host.run(f"receipt show {receipt} --group {ledger}")) == shown

    verifier = [sys.executable, ROOT / "examples/independent/verify_checkpoint.py", receipt, "--ledger", ledger]
    return subprocess.check_output(verifier, text=True)


old_host = pytest.mark.parametrize("programs", [(OLD, CURRENT)], ids=["old-host"])
LOST = {"outcome": "still-running", "lost": 1, "stopped": 0}


@old_host
@pytest.mark.parametrize("is_allowed_again", [False, True], ids=["in-time", "too-late"])
def test_an_old_member_reads_a_lost_process_as_running_and_a_cleared_one_without_a_time(group, is_allowed_again):
    host, replica = group
    with host.serve("--access tokens") as upstream:
        replica.run(f"join {upstream.url}")
        lose_a_wrapper(replica)
        stop = tour.decide(host, f"revoke-model {tour.MODEL}")
        assert "cid: lost contact" in read_by_the_old_host(host, replica, stop, LOST)

        if is_allowed_again:
            tour.decide(host, f"authorize-model {tour.MODEL}")
        assert replica.run("leases --clear lost")["cleared"] == 1

        if is_allowed_again:
            assert "cid: lost contact" in read_by_the_old_host(host, replica, stop, LOST)
        else:
            declared = {"outcome": "stopped", "lost": 0, "last_stopped_at": None, "within_ms": None}
            assert "cid: an operator declared" in read_by_the_old_host(host, replica, stop, declared)


@old_host
def test_an_old_member_verifies_a_stop_that_rests_on_an_expired_lease(group):
    host, replica = group
    with host.serve("--access tokens") as upstream:
        replica.run(f"join {upstream.url}")
        lose_a_wrapper(replica)
        stop = tour.decide(host, f"revoke-model {tour.MODEL}")
        age_leases(replica, 600 + 5 + 20)
        assert "cid: stopped" in read_by_the_old_host(host, replica, stop, {"outcome": "stopped", "lost": 0})


@old_host
def test_an_old_server_takes_the_expiry_of_a_lease_from_a_replica_with_a_token(group, tmp_path):
    host, _ = group
    fleet = Machine(CURRENT, tmp_path / "fleet")
    token = host.run("token create fleet --scope read")["secret"]
    with host.serve("--access tokens") as upstream:
        fleet.run(f"join {upstream.url} --token {token}")
        lose_a_wrapper(fleet)
        assert len(host.run("leases")["leases"]) == 1
        age_leases(fleet, 600 + 5 + 20)
        fleet.run("status")
        assert host.run("leases")["leases"] == []


@old_host
def test_an_old_member_sees_no_confirmation_while_a_replica_with_a_token_is_silent(group, tmp_path):
    host, replica = group
    fleet = Machine(CURRENT, tmp_path / "fleet")
    with host.serve("--access tokens") as upstream:
        replica.run(f"join {upstream.url}")
        token = replica.run("token create fleet --scope read --scope record")["secret"]
        with replica.serve("--access tokens") as local:
            fleet.run(f"join {local.url} --token {token}")
            fleet.run(f"run {tour.MODEL} --kind model -- /bin/true")
            wait_until(lambda: fleet.run("status") and replica.run("leases")["machines"], "the fleet to be listed")

        stop = tour.decide(host, f"revoke-model {tour.MODEL}")
        assert "cid: no confirmation" in read_by_the_old_host(host, replica, stop, {"outcome": "unconfirmed"})
        # The old host has cid's confirmation, and has not merely missed it.
        confirmations = json.loads((host.home / "stop.json").read_text())["confirmations"]
        assert any(signed["statement"].get("stop", {}).get("others") for signed in confirmations)

        (machine,) = replica.run("leases")["machines"]
        replica.run(f"leases --clear {machine['id']}")
        declared = {"outcome": "stopped", "last_stopped_at": None, "within_ms": None}
        assert "cid: an operator declared" in read_by_the_old_host(host, replica, stop, declared)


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


@both_ways
def test_clients_of_the_other_version_allow_a_delegate_until_it_is_revoked(group):
    host, client = group
    parent = tour.decide(host, "authorize-agent did:example:lead")
    delegate = "did:example:delegate"
    tour.decide(host, f"delegation {delegate} --parent {parent}")
    source = RELEASED / "source" if client.program == OLD else ROOT
    call = json.dumps({"id": 1, "method": "tools/call", "params": {"name": "search"}})

    def expect(agent, is_allowed):
        assert client.attempt(f"run {agent} --kind agent -- /bin/true").returncode == (0 if is_allowed else 3)
        assert (client.attempt(f"mcp {agent} -- /bin/cat", call + "\n").stdout.strip() == call) == is_allowed
        assert client.attempt(f"check {agent}").returncode == (0 if is_allowed else 3)

    def expect_in_python(is_allowed):
        script = f"""
for kind in ("delegation", "agent"):
    try:
        with althing.allowed("{delegate}", kind=kind):
            assert {is_allowed}, kind
    except althing.NotAllowed as denial:
        assert not {is_allowed} and not isinstance(denial, althing.Unreachable), denial
"""
        client.python(source, script)

    with host.serve() as server:
        client.env["ALTHING_URL"] = server.url
        expect("did:example:lead", True)
        expect("did:example:stranger", False)
        expect(delegate, True)
        expect_in_python(True)

        tour.decide(host, f"revoke-agent {delegate}")
        expect(delegate, False)
        expect_in_python(False)


@old_host
def test_a_new_client_applies_its_own_limit_to_an_old_server_that_is_cut_off(programs, tmp_path):
    host, replica = Machine(OLD, tmp_path / "host"), Machine(OLD, tmp_path / "replica")
    tour.found(host, replica)
    tour.decide(host, f"authorize-model {tour.MODEL}")
    with host.serve("--access tokens") as upstream:
        replica.run(f"join {upstream.url}")

    with replica.serve() as server:
        client = Machine(programs[1], tmp_path / "client", {"ALTHING_URL": server.url, "ALTHING_MAX_STALENESS": "1h"})
        client.run(tour.CHECK)
        client.env["ALTHING_MAX_STALENESS"] = "1s"
        wait_until(lambda: client.attempt(tour.CHECK).returncode, "the limit to run out")
        assert client.run(tour.CHECK, 1)["error"]["code"] == "host.silent"
        script = f"""
try:
    althing.audited("{tour.MODEL}")(lambda: exit("ran past the limit"))()
except althing.Unreachable as error:
    assert "ALTHING_MAX_STALENESS" in str(error), error
"""
        client.python(ROOT, script)


def test_a_frozen_ledgers_inventory_is_unchanged_where_a_subject_has_one_use(tmp_path):
    home = restore(RELEASED.name, "host", tmp_path / "host")
    # Two calls could round to different seconds, and the later program would then not see the last proposal yet.
    clock = clock_at(RESUMED)
    old, new = (Machine(program, home, clock) for program in (OLD, CURRENT))
    # The frozen ledgers state no facts, so the release adds some, and then changes them.
    for purpose in "Warning", "Triage":
        (home / "systems.csv").write_text(f"name,owner,purpose,risk\nSepsis,Ward,{purpose},high\n")
        old.run("inventory import systems.csv --as ada --approve")
        if purpose == "Warning":
            old.run("vote urn:model:Sepsis approve --as bea")

    def rows(host, query=""):
        with host.serve() as server:
            return list(csv.reader(io.StringIO(server.ask(f"/inventory.csv{query}"))))

    released = rows(old)
    assert len(released) > 4 and any({"Warning", "Triage", "approved"} <= set(row) for row in released)
    assert rows(new) == released
    assert [row[: len(released[0])] for row in rows(new, "?by=use")] == released


@pytest.mark.parametrize("programs", [(OLD, CURRENT)], ids=["old-host"])
def test_a_revocation_by_a_member_of_the_release_is_offered(group):
    host, replica = group
    with host.serve("--access tokens") as server:
        replica.run(f"join {server.url}")
        host.run(f"propose revoke-model {tour.MODEL} --title Unsafe --approve --as ada")
        with replica.typed(tour.freezing(tour.MODEL)) as terminal:
            terminal.answer("Sign this?", "y")
            terminal.answer("[y/N]", "y")
            assert terminal.exit_code() == 0
        assert host.run(tour.CHECK, 3)["reason"] == "revoked"


@both_ways
def test_the_clients_of_a_servers_own_user_find_the_token_of_the_other_version(group):
    host, other = group
    source = RELEASED / "source" if other.program == OLD else ROOT
    with host.serve("--access tokens") as server:
        client = Machine(other.program, host.home, {"ALTHING_URL": server.url, "ALTHING_LEDGER": "none"})
        client.run(tour.CHECK)
        client.python(source, f'althing.audited("{tour.MODEL}")(lambda: True)()')
    assert [record["kind"] for record in host.lines("records find")] == ["prediction"]


@both_ways
def test_a_member_of_the_release_votes_on_a_proposal_with_citations(group, programs):
    host, replica = group
    new, old = (host, replica) if programs[0] == CURRENT else (replica, host)
    member = {host: "ada", replica: "cid"}
    (new.home / "eval.txt").write_text("0.97")
    with host.serve("--access tokens") as upstream:
        replica.run(f"join {upstream.url}")
        line = f"propose authorize-model cited --title Cited --cite eval.txt --approve --as {member[new]}"
        vote = new.run(line)["proposal_id"]
        old.run(f"vote {vote} approve --as {member[old]}")
        shown = old.run(f"proposal show {vote}")
        assert (shown["approve_weight"], shown["parameters"]["citations"][0]["name"]) == (3, "eval.txt")
        assert_in_step(host, replica)


@both_ways
def test_a_server_keeps_the_citations_in_a_request_of_the_other_version(group, programs, tmp_path):
    host, _ = group
    token = host.run("token create ci --propose cited --member ada")["secret"]
    with host.serve("--access tokens --sign-as ada") as server:
        job = Machine(programs[1], tmp_path / "job", {"ALTHING_URL": server.url, "ALTHING_TOKEN": token})
        (job.home / "eval.txt").write_text("0.97")
        vote = job.run("propose authorize-model cited --title Cited --cite eval.txt --remote")["proposal_id"]
    assert host.run(f"proposal show {vote}")["parameters"]["citations"][0]["name"] == "eval.txt"
