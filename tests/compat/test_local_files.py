"""The files that a release kept beside its ledger still have their effect."""

import json
import re
import shutil
from pathlib import Path

import pytest
import tour
from machine import WRITTEN, Machine, clock_at, fixtures_named
from releases import make_private
from support.ports import free_port
from support.program import ROOT

AGENT = "did:example:agent"
BLOCKED = "did:example:blocked"
DENIED = "did:example:denied"
IMPORT = f"record prediction uses.csv --subject {tour.MODEL} --person patient"
MIGRATE = "migrate old --out new --keys keys"


def operator(program: Path, source: Path, work: Path, saved: Path) -> None:
    """A host whose operator has used every local control, with a replica and two copies."""
    clock = clock_at("2025-01-31T23:00:00Z")
    host, auditor = Machine(program, work / "operator", clock), Machine(program, work / "auditor", clock)
    host.run("key new ada --algorithm ML-DSA-44")
    host.run("init --name Clinic --founder ada")
    for model in (tour.MODEL, BLOCKED):
        tour.decide(host, f"authorize-model {model}")
    # Only a long log gets `uses.json`. Pruning January's file keeps the fixture small.
    host.run(f"record prediction --subject {tour.MODEL}", stdin='{"score":1}\n' * 5001)
    clock.update(clock_at(WRITTEN))
    host.run(f"block {BLOCKED} --reason Incident")
    host.run("records prune --before 2025-02-01")
    host.run("override --for 1d --reason Failover")
    for _ in range(2):
        host.attempt(f"run {DENIED} --kind model -- /bin/true")
    secrets = {
        "link": host.run("invite eve")["link"].removeprefix("http://localhost:8460"),
        "sign": host.run("token create chair --scope sign --member ada")["secret"],
        "operator": host.run("token create on-call --scope read --operator")["secret"],
        "read": host.run("token create auditor --scope read")["secret"],
    }
    with host.serve("--sign-as ada --erasable --record-log ward", free_port()) as server:
        (host.home / "uses.csv").write_text("request,patient,score\nfirst,kept,0.25\nsecond,forgotten,0.75\n")
        host.run(IMPORT)
        host.run("records forget forgotten")
        server.token = secrets["sign"]
        draft = {"action": {"kind": "authorize-agent", "subject": AGENT}, "title": "Title"}
        secrets["proposal"] = server.ask("/v1/proposals", draft)["proposals"][0]["proposal_id"]
        server.ask("/uses.csv")
        refused = f"try: althing.audited('{DENIED}')(exit)(1)\nexcept althing.NotAllowed: pass"
        host.python(source, refused, ALTHING_URL=server.url)
        auditor.run(f"join {server.url} --token {secrets['read']}")
    host.run("records anchor --as ada")
    (record,) = host.lines("records find --request first")
    host.run(f"receipt create --record {record['record']} --as ada --out disclosure.json")
    host.run("export --format segments ../auditor/exported")
    auditor.run("import exported --ledger imported")
    (host.home / "secrets.json").write_text(json.dumps(secrets))
    for machine in (host, auditor):
        shutil.copytree(machine.home, saved / machine.home.name)


def faults(program: Path, source: Path, work: Path, saved: Path) -> None:
    """A host loses a revocation and a freeze in a restore. The others fail over, or accept the loss."""
    clock = clock_at(WRITTEN)
    host, cid, dan, reader = (Machine(program, work / name, clock) for name in ("host", "cid", "dan", "reader"))

    def copy(machine: Machine, home: Path) -> Machine:
        return Machine(program, shutil.copytree(machine.home, home), clock)

    for machine, name in [(host, "ada"), (host, "bea"), (cid, "cid"), (dan, "dan")]:
        machine.run(f"key new {name} --algorithm ML-DSA-44")
        machine.run(f"key show {name} --out ../{name}.json")
    port = free_port()
    founders = "--founder ada:2 --founder bea:2 --founder ../cid.json --founder ../dan.json"
    host.run(f"init --name Clinics {founders} --url http://127.0.0.1:{port} --out ../founding.json")
    for machine in (cid, dan):
        machine.run("founding sign ../founding.json")
    host.run("init --from ../founding.json")
    tour.decide(host, f"authorize-model {tour.MODEL}")
    tour.decide(host, f"authorize-agent {AGENT}")
    with host.serve(port=port) as server:
        for machine in (cid, dan):
            machine.run(f"join {server.url}")
    restored, ahead = copy(host, work / "restored"), copy(cid, work / "ahead")
    tour.decide(host, f"revoke-model {tour.MODEL}")
    tour.decide(host, f"emergency-freeze {AGENT}")
    tour.decide(host, "authorize-agent did:example:lost")
    with host.serve(port=port) as server:
        reader.run(f"join {server.url} --token {host.run('token create reader --scope read')['secret']}")
        ahead.run("status")

    forker = copy(restored, work / "forker")
    tour.decide(forker, "authorize-agent did:example:other")
    with forker.serve(port=port) as server:
        ahead.attempt("status")
        copy(ahead, saved / "forked")
        ahead.run(f"join {server.url} --discard-history")
    copy(ahead, saved / "discarded")

    port = free_port()
    cid.run(f"host stand --url http://127.0.0.1:{port}")
    with cid.serve(port=port) as server:
        dan.run(f"host sign {server.url}")
        for machine, name in [(cid, "candidate"), (dan, "voter"), (restored, "undecided")]:
            copy(machine, saved / name)
        restored.run(f"host sign {server.url} --as ada")
    with cid.serve("--access tokens", port) as server:
        reader.run(f"join {server.url} --token {cid.run('token create reader --scope read')['secret']}")
    copy(reader, saved / "dropped")


def migration(program: Path, source: Path, work: Path, saved: Path) -> None:
    """A first-release ledger whose migration has begun, but whose grants nobody has approved yet."""
    home = make_private(shutil.copytree(ROOT / "tests/golden/first-release/installation", work / "migration"))
    Machine(program, home, clock_at(WRITTEN)).run(MIGRATE)
    shutil.copytree(home, saved / "migration")


restored = fixtures_named("local")


def secrets(host):
    return json.loads((host.home / "secrets.json").read_text())


def test_a_block_and_an_override_stay_in_force(restored):
    host = restored("operator")
    host.run(tour.CHECK)
    host.run(f"check {BLOCKED} --kind model", 3)
    with host.serve() as server:
        assert "\nalthing_override_active 1\n" in server.ask("/metrics")
    assert host.run(f"unblock {BLOCKED}")["changed"]
    host.run(f"check {BLOCKED} --kind model")


def test_tokens_keep_their_member_and_the_operator_permission(restored):
    host = restored("operator")
    block = {"subject": BLOCKED, "reason": "Over"}
    with host.serve() as server:
        server.token = secrets(host)["read"]
        server.ask("/v1/blocks/remove", block, status=403)
        server.token = secrets(host)["operator"]
        server.ask("/v1/blocks/remove", block)
    assert [token["name"] for token in host.run("token list")["tokens"] if token.get("member")] == ["chair"]


def test_an_invitation_and_the_signing_log_are_read(restored):
    host = restored("operator")
    with host.serve("--sign-as ada") as server:
        assert "eve" in server.ask(secrets(host)["link"])
        server.token = secrets(host)["sign"]
        assert "chair" in server.ask(f"/proposals/{secrets(host)['proposal']}")


def test_passkeys_are_still_salted_with_the_ledger_id(restored):
    host = restored("operator")
    with host.serve() as server:
        answer = server.ask("/login/challenge", {})
    assert answer["salt"] == answer["ledger"]


def test_erasable_records_are_decrypted_counted_and_continued(restored):
    host = restored("operator")
    with host.serve() as server:
        uses = server.ask("/uses.csv")
    assert re.search(rf"2025-02-01.*{tour.MODEL}.*,2\b", uses), uses
    (record,) = host.lines("records find --person kept")
    assert json.loads(record["output"]) == {"score": 0.25}
    assert "0.75" not in json.dumps(host.lines("records find --request second"))

    with (host.home / "uses.csv").open("a") as log:
        log.write("third,kept,0.8125\n")
    host.run(IMPORT)
    assert [record["request"] for record in host.lines("records find --person kept")] == ["first", "third"]
    assert not any("0.8125" in path.read_text() for path in host.home.glob(f"{tour.LEDGER}/records/ledger/*.jsonl"))
    host.run("records anchor --as ada")
    host.run("records verify")
    assert host.lines("log")[-1]["data"]["statement"]["log"] == "ward"


def test_a_receipt_discloses_an_erasable_record(restored):
    host = restored("operator")
    ledger = host.run("verify")["ledger"]
    assert "0.25" in json.dumps(host.run(f"receipt show disclosure.json --group {ledger}"))


def test_denied_starts_are_carried_over(restored):
    host = restored("operator")
    assert host.attempt(f"run {DENIED} --kind model -- /bin/true").returncode == 3
    events = [record for record in host.lines("records export") if record.get("subject") == DENIED]
    first, *later = (json.loads(record["output"]) for record in events)
    # The stored start is dated like the one before it, and not like this one.
    assert [event["count"] for event in later if event["at"] == first["at"]] == [1], events
    assert later[-1]["count"] == 1 and later[-1]["at"] > first["at"], events


def test_a_replica_logs_in_with_its_stored_token(restored):
    host, auditor = restored("operator"), restored("auditor")
    tour.decide(host, f"revoke-model {tour.MODEL}")
    with host.serve("--access tokens", auditor.port_in("host.json")):
        assert auditor.run(tour.CHECK, 3)["reason"] == "revoked"


@pytest.mark.parametrize("copy", ["exported", "imported"])
def test_a_copy_does_not_answer_as_the_host(restored, copy):
    auditor = restored("auditor")
    auditor.run(f"{tour.CHECK} --ledger {copy}")
    assert auditor.run(f"{tour.CHECK} --ledger {copy} --max-staleness 1m", 1)["error"]["code"] == "host.silent"


def test_a_fork_keeps_a_replica_unavailable(restored):
    assert restored("forked").attempt("check did:example:lost --kind agent").returncode not in (0, 3)


def test_decisions_that_a_failover_dropped_keep_denying(restored):
    replica = restored("dropped")
    assert replica.run(tour.CHECK, 3)["reason"] == "revoked"
    assert replica.run(f"check {AGENT} --kind agent", 3)["reason"] == "frozen"
    assert "did:example:lost" in json.dumps(replica.run("status"))


def test_a_reader_of_a_replaced_history_is_sent_back_to_the_last_shared_entry(restored):
    replica = restored("dropped")
    shared = replica.home / tour.LEDGER / "last-shared.json"
    if not shared.exists():
        pytest.skip("this release did not keep it")
    (segment,) = replica.home.glob(f"{tour.LEDGER}/ledger-of-term-*/*.jsonl")
    replaced = segment.read_text().splitlines()
    (current,) = replica.home.glob(f"{tour.LEDGER}/ledger/*.jsonl")
    in_common = len(set(replaced) & set(current.read_text().splitlines()))
    with replica.serve() as server:
        cursor = f"{len(replaced)}-{json.loads(replaced[-1])['entry_hash']}"
        status, answer = server.attempt("/v1/events", headers={"Last-Event-ID": cursor})
    assert (status, f"after={in_common}," in answer["hint"]) == (409, True), answer


def test_a_member_follows_the_candidate_that_it_signed_for(restored):
    candidate, voter, former = restored("candidate"), restored("voter"), restored("undecided")
    with candidate.serve(port=voter.port_in("election.json")) as server:
        former.run(f"host sign {server.url} --as ada")
        tour.decide(former, f"revoke-model {tour.MODEL}")
        assert voter.run(tour.CHECK, 3)["reason"] == "revoked"


def test_a_member_that_discarded_its_history_can_stand_as_host(restored):
    restored("discarded").run("host stand --url https://ledger.example")


def test_a_host_remembers_when_it_last_trusted_its_clock(restored):
    host = restored("undecided")
    host.env = clock_at("2025-02-05T00:00:00Z")
    host.run("propose authorize-agent did:example:late --title Late --as ada --out late.json")
    with host.serve() as server:
        status, answer = server.attempt("/v1/statements", json.loads((host.home / "late.json").read_text()))
    assert (status, answer["code"]) == (503, "clock.unconfirmed")


def test_a_migration_is_resumed(restored):
    machine = restored("migration")
    machine.run(f"{MIGRATE} --approve")
    machine.run("check urn:model:future --kind model --ledger new")
    assert len(machine.lines("records export --ledger new")) >= 3
