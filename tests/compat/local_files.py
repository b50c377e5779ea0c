"""Makes a release write the files that an installation keeps beside its ledger. `test_local_files.py` reads them."""

import json
import shutil
from pathlib import Path

import tour
from machine import ROOT, WRITTEN, Machine, clock_at, free_port, restore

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
    home = restore(ROOT / "tests/golden/first-release/installation", work / "migration")
    Machine(program, home, clock_at(WRITTEN)).run(MIGRATE)
    shutil.copytree(home, saved / "migration")
