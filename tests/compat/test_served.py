"""Fixtures that need a running server. `crates/cli/tests/it/released.rs` covers the others."""

import csv
import io
import json
from urllib.parse import quote

import pytest
import tour
from machine import RESUMED, Machine, clock_at
from releases import having, restore
from support.program import ALTHING, ROOT
from support.waiting import wait_until


@pytest.fixture
def restored(release, tmp_path):
    clock = clock_at(RESUMED)
    return lambda name: Machine(ALTHING, restore(release, name, tmp_path / name), clock)


def test_a_token_keeps_exactly_its_scopes(restored):
    host = restored("host")
    host.run("token create another --scope read")
    with host.serve("--access tokens --sign-as ada") as server:
        server.ask(f"/v1/check?{tour.QUERY}", status=401)
        server.token = (host.home / "token").read_text()
        assert server.ask(f"/v1/check?{tour.QUERY}")["allowed"]
        server.ask("/v1/proposals", {}, status=403)


def test_a_subject_with_one_use_keeps_its_row_in_the_inventory(restored):
    with restored("host").serve() as server:
        systems, uses = (
            list(csv.DictReader(io.StringIO(server.ask(f"/inventory.csv{query}")))) for query in ("", "?by=use")
        )
    assert [{column: use[column] for column in systems[0]} for use in uses] == systems
    statuses = {row["subject"]: row["status"] for row in systems}
    assert (statuses[tour.MODEL], statuses["did:example:open"]) == ("approved", "pending")


def test_the_spool_is_delivered(restored):
    host = restored("host")
    with host.serve() as server:
        (spool,) = (host.home / ".local/state/althing/spool").iterdir()
        spool.rename(spool.with_name(quote(server.url, safe="")))
        token = (host.home / "token").read_text()
        host.python(ROOT, "assert althing.deliver() == 0", ALTHING_URL=server.url, ALTHING_TOKEN=token)
    (record,) = host.lines("records find --request spooled")
    assert json.loads(record["output"]) == 0.5


@pytest.mark.parametrize("release", having("replica"))
def test_a_replica_sends_its_outbox_and_keeps_following(restored):
    host, replica = restored("host"), restored("replica")
    with host.serve(port=replica.port_in("host.json")):
        status = replica.run("status")
        assert (status["trouble"], status["kept"], status["missing"]) == (None, [], [])
        assert host.run("proposal show did:example:open")["reject_weight"] == 1
        replica.run(tour.CHECK)
        tour.decide(host, f"revoke-model {tour.MODEL}")
        assert replica.run(tour.CHECK, 3)["reason"] == "revoked"


@pytest.mark.parametrize("release", having("candidate"))
def test_a_failover_begun_before_the_upgrade_completes(restored):
    host, candidate = restored("host"), restored("candidate")
    with candidate.serve(port=candidate.port_in("candidacy.json")) as server:
        host.run(f"host sign {server.url} --as ada")
        tour.decide(host, f"revoke-model {tour.MODEL}")
    assert candidate.run(tour.CHECK, 3)["reason"] == "revoked"


@pytest.mark.parametrize("release", having("successor"))
def test_an_elected_host_tells_its_predecessor_and_keeps_writing(restored):
    former, successor, candidate = restored("host"), restored("successor"), restored("candidate")
    with former.serve(port=candidate.port_in("host.json")), successor.serve(port=candidate.port_in("candidacy.json")):
        wait_until((former.home / tour.LEDGER / "host.json").exists, "the former host to follow")
        proposal = successor.run("propose authorize-agent did:example:next --title Next")["proposal_id"]
        wait_until(lambda: former.attempt(f"proposal show {proposal}").returncode == 0, "the proposal")
