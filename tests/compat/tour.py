"""A script written against the released commands and routes.

Run with a release, it leaves that release's fixtures in `saved`. Run with any version, its transcript shows the
JSON fields that the version returns. User data has no spaces here, which is how `freeze.py` tells it from prose.
"""

import hashlib
import json
import shlex
import shutil
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from cryptography.hazmat.primitives.asymmetric.mldsa import MLDSA44PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
from machine import WRITTEN, Machine, Server, clock_at
from support.ports import free_port
from support.waiting import wait_until

MODEL = "did:example:triage"
CHECK = f"check {MODEL} --kind model --context environment=prod"
QUERY = f"subject={MODEL}&kind=model&context=environment=prod"
RECORD = f"record prediction --subject {MODEL} --context environment=prod --person patient --input input"
LEDGER = "althing-ledger"
FOLDER_MODEL = "urn:model:folder"
RELEASED_MODEL = "urn:model:released"
VERSIONED_MODEL = "urn:model:versioned"
CHECK_FOLDER = f"check {FOLDER_MODEL} --kind model --artifact model"

# Read-only commands for the host's fixture, with their exit codes.
QUESTIONS = {
    "verify --checkpoint checkpoint.txt": 0,
    "replay": 0,
    "node list": 0,
    "node show cid": 0,
    "proposal list": 0,
    "proposal show did:example:open": 0,
    "authorization list": 0,
    "policy show": 0,
    CHECK: 0,
    f"{CHECK} --why": 0,
    f"check {MODEL} --kind model --context environment=test": 3,
    "check did:example:helper --kind delegation": 3,
    "check did:example:frozen --kind model": 3,
    f"{CHECK} --receipt receipt.json --members members.json": 0,
    "receipt show record-receipt.json --members members.json": 0,
    "checkpoint verify checkpoint.txt": 0,
    "key list": 0,
    "token list": 0,
    "records verify": 0,
    "records export": 0,
    "records find --person kept": 0,
}


def decide(machine, what):
    proposal = machine.run(f"propose {what} --title Title --approve --as ada")
    # Approving a revoked grant again takes a vote.
    if proposal["status"] == "open" and not proposal.get("decision"):
        proposal = machine.run(f"vote {proposal['proposal_id']} approve --as ada")
    if proposal["status"] == "open":
        assert machine.run(f"vote {proposal['proposal_id']} approve --as bea")["status"] == "passed"
    return proposal["proposal_id"]


def found(host, replica, options=""):
    """Founds a group in which ada and bea, both on the host, can decide without cid on the replica."""
    host.run("key new ada --algorithm ML-DSA-44")
    host.run("key new bea --algorithm ML-DSA-44")
    replica.run("key new cid")
    replica.run("key show cid --out ../cid.json")
    founders = "--founder ada:2 --founder bea:2 --founder ../cid.json --role bea=doctor"
    host.run(f"init --name Clinics {founders} {options} --out ../founding.json")
    replica.run("founding show ../founding.json")
    replica.run("founding sign ../founding.json")
    return host.run("init --from ../founding.json")["ledger"]


def found_alone(program: Path, home: Path, moment: str = WRITTEN) -> Machine:
    """Founds a group of only ada, which grants the model."""
    host = Machine(program, home, clock_at(moment))
    host.run("key new ada --algorithm ML-DSA-44")
    host.run("init --name Clinic --founder ada")
    decide(host, f"authorize-model {MODEL}")
    return host


def run(program, source, work):
    """Returns every (command or path, answer) of the tour."""
    clock = clock_at("2025-01-31T23:00:00Z")
    host, replica = Machine(program, work / "host", clock), Machine(program, work / "replica", clock)

    def save(machine, name):
        shutil.copytree(machine.home, work / "saved" / name)

    port = free_port()
    found(host, replica, f"--url http://127.0.0.1:{port}")
    grant = grants(host)
    # Each month starts a records file, and only whole files are pruned.
    clock.update(clock_at("2025-02-01T01:00:00Z"))
    records(host)
    keys_and_proofs(host, grant)
    with host.serve(port=port) as server:
        replica.run(f"join {server.url}")
        replica.run("status")
        # The call loses its server after the yes, so its record is spooled. Even on a busy machine, it takes no lease.
        set_up = "import os; althing._watchlist.SLOW = 3600"
        lose_server = f"os.environ.update(ALTHING_URL='http://127.0.0.1:{free_port()}')"
        guard = f"althing.audited('{MODEL}', request=lambda: 'spooled', environment='prod')"
        host.python(source, f"{set_up}\n{guard}(lambda: {lose_server} or 0.5)()", ALTHING_URL=server.url)
    assert replica.run("vote did:example:open reject", 1)["error"]["code"] == "host.kept"
    (host.home / "token").write_text(host.run("token create app --scope read --scope check --scope record")["secret"])
    host.run("status --as bea")
    save(host, "host")
    save(replica, "replica")

    for line, code in QUESTIONS.items():
        host.run(line, code)
    equivocate(host)
    with host.serve("--sign-as ada", port) as server:
        server.token = host.run(
            "token create all --scope read --scope check --scope record --scope submit --scope sign"
        )["secret"]
        routes(host, server, grant)
        stops(host, server)
        replica.run("status")
        local_controls(host, server)
        mappings(host, server)
        plans(host)
        file_lists(host, server)
        upgrades(host, server)
        uses(host, server)
        refusals(host, server)
        second_import(host)
        pipeline(host, server.url)
        other_stops(host, server)
        false_alarm(host)
        replace_a_running_version(host)
        server.ask("/v1/status")
        replica.run("host withdraw-address")
    import_with_signer(host, "hsm")
    host.run("key list")
    # An export signs a checkpoint, which covers its own anchor. The election below must not drop any of those entries.
    tools(host, source)
    with host.serve(port=port):
        replica.run("status")
    backups(host)
    failures(host)

    port = free_port()
    replica.run(f"host stand --url http://127.0.0.1:{port}")
    save(replica, "candidate")
    with replica.serve(port=port) as server:
        server.ask("/v1/candidacy")
        host.run(f"host sign {server.url} --as ada")
    save(replica, "successor")
    return host.transcript + replica.transcript + operations(program, work) + missed_stop(program, work)


def grants(host):
    (host.home / "policy.json").write_text('[{"kinds":["authorize-model"],"name":"doctors","roles":{"doctor":1}}]')
    decide(host, "update-policy policy.json")
    grant = decide(host, f"authorize-model {MODEL} --scope environment=prod --duration 10d")
    agent = decide(host, "authorize-agent did:example:agent")
    decide(host, f"delegation did:example:helper --parent {agent}")
    decide(host, "revoke-agent did:example:agent")
    decide(host, "emergency-freeze did:example:frozen --duration 2d")
    host.run("propose authorize-agent did:example:open --title Open --approve --as ada")
    host.run(RECORD, stdin='{"request":"pruned","patient":"kept","score":0.1}\n')
    return grant


def records(host):
    for person in ("kept", "forgotten"):
        host.run(RECORD, stdin=f'{{"request":"for-{person[0]}","patient":"{person}","input":[1],"score":0.9}}\n')
    host.run("record action --subject did:example:agent", stdin='{"tool":"book"}\n')
    host.run("record follow-up", stdin='{"about":"for-k","outcome":"recovered"}\n')
    host.run("records anchor --as ada")
    host.run("records forget forgotten")
    host.run("records prune --before 2025-02-01T00:00:00Z")


def keys_and_proofs(host, grant):
    (host.home / "passphrase").write_text("only-for-tests\n")
    host.run("key new locked --algorithm ML-DSA-87 --passphrase --passphrase-file passphrase")
    host.run(f"receipt create {grant} --as ada --as bea --out receipt.json")
    host.run("receipt create --record 2 --as ada --as bea --out record-receipt.json")
    (host.home / "members.json").write_text(json.dumps(host.run("receipt members")))
    host.run("checkpoint create --as ada --out checkpoint.txt")
    host.run("checkpoint sign checkpoint.txt --as bea")
    host.run("vote did:example:open abstain --as bea --out ballot.json")


def equivocate(host):
    proposal = host.run("propose authorize-agent did:example:twice --title Twice --as ada")
    shutil.copytree(host.home / ".local/share/althing/keys", host.home / "stolen")
    vote = f"vote did:example:twice --as bea --now {proposal['opened_at']}"
    host.run(f"{vote} reject --keys stolen --out second.json")
    host.run(f"{vote} approve")
    host.run("submit second.json", 3)
    host.run(f"evidence show {host.run('evidence list')['evidence'][0]['seq']}")
    host.run("status --as ada")


def routes(host, server, grant):
    action = {"kind": "authorize-agent", "subject": "did:example:http"}
    server.ask("/v1/preview", {"action": action, "title": "Title"})
    proposal = server.ask("/v1/proposals", {"action": action, "title": "Title"})["proposals"][0]["proposal_id"]
    server.ask(f"/v1/proposals/{proposal}/votes", {"decision": "approve"})
    server.ask(f"/v1/proposals/{proposal}/withdraw", {})
    server.ask("/v1/statements", json.loads((host.home / "ballot.json").read_text()))
    server.ask(f"/v1/records/prediction?subject={MODEL}", {"score": 1})
    server.ask("/v1/receipts", {"grant": grant, "checkpoint": (host.home / "checkpoint.txt").read_text()})
    server.ask("/v1/state-records", {})
    server.ask("/v1/check", status=400)
    server.ask("/v1/log/9999", status=404)
    paths = f"""
        /v1/check?{QUERY} /v1/why?{QUERY} /v1/status /v1/ledger /v1/policy /v1/nodes /v1/authorizations /v1/evidence
        /v1/proposals /v1/proposals/{grant} /v1/log /v1/log/2 /v1/segments /v1/checkpoint /v1/proofs/inclusion?entry=2
        /v1/proofs/consistency?from=2 /.well-known/althing /feed.atom /calendar.ics /grants.csv /uses.csv /healthz
        /readyz /openapi.json /metrics / /timeline /proposals /proposals/{grant} /propose /nodes /search?q=triage
        /authorizations /evidence /verify /login /decisions.csv"""
    for path in paths.split():
        server.ask(path)


def local_controls(host: Machine, server: Server) -> None:
    server.token = host.run("token create on-call --scope read --scope check --scope record --operator")["secret"]
    block = {"subject": MODEL, "reason": "Incident"}
    server.ask("/v1/blocks", block)
    host.run("override --for 1h --reason Failover")
    host.run(CHECK, 3)
    host.run("status --as ada")
    for path in (f"/v1/check?{QUERY}", f"/v1/why?{QUERY}", "/v1/status", "/v1/instance", "/inventory.csv", "/metrics"):
        server.ask(path)
    server.ask(f"/v1/gate?{QUERY}", status=403)
    # The server records the gate's refusal in the background.
    wait_until(lambda: host.run(f"status {MODEL}")["refused"], "the gate's refusal")
    server.ask("/v1/blocks/remove", block)
    for path in ("/v1/blocks", "/v1/blocks/remove"):
        server.ask(path, {"subject": "did:example:unknown", "reason": "Typo"})
    (host.home / "systems.csv").write_text("name,owner,purpose,risk,review date\nSepsis,Ward,Warning,high,TBD\n")
    for line in [
        "override --end",
        f"block {MODEL}",
        f"unblock {MODEL}",
        "invite eve",
        "inventory import systems.csv --as ada",
        "proposal show urn:model:Sepsis",
        "report --since 2025-01-01 --out report.html",
        "token list",
        "host confirm-time",
        "checkpoint vkey",
    ]:
        host.run(line)


def wrapped(model: str, options: str = "") -> str:
    """A command that runs until it is stopped."""
    return f"run {model} --kind model {options} -- /bin/sleep 600"


def freezing(subject: str) -> str:
    """A stop that does not also vote to revoke."""
    return f"stop {subject} --freeze --reason Incident"


def stop_a_command(host: Machine, model: str, signers: list[str]) -> str:
    """Freezes a model while a command runs under its grant. Returns the proposal once the stop is confirmed."""
    with host.background(wrapped(model)) as process:
        wait_until(lambda: host.run("leases")["leases"], "the lease")
        host.run("status --as ada")
        for signer in signers:
            host.run(f"{freezing(model)} --as {signer}", 0 if signer == signers[-1] else 3)
        assert process.wait() == 3

    def confirmed() -> list[dict]:
        stops = host.run("status --as ada")["confirmations"]
        return [stop for stop in stops if stop["subject"] == model and "'stopped'" in str(stop["members"])]

    return wait_until(confirmed, "the confirmation")[0]["proposal"]


def stops(host: Machine, server: Server) -> None:
    model = "did:example:stopped"
    decide(host, f"authorize-model {model} --duration 10d")
    host.run(f"propose renew {model} --title Title --as ada")
    stop = stop_a_command(host, model, ["ada", "bea"])
    host.run(f"receipt create --stop {stop} --as ada --as bea --out stopped.json")
    assert host.run(f"status {model}")["confirmations"]
    host.run("receipt show stopped.json --members members.json")
    host.run(f"stop {model} --revoke --reason Withdrawn --as ada", 3)
    for line in ("grants list", f"grants {model}", f"log {model}", "members list", "members show cid"):
        host.run(line)
    for path in ("/v1/status", "/v1/stops", "/metrics"):
        server.ask(path)


def mappings(host: Machine, server: Server) -> None:
    (host.home / "calls.jsonl").write_text(f'{{"model":"{MODEL}","env":"prod"}}\n{{"env":"prod"}}\n')
    (host.home / "calls.toml").write_text('version = 1\nmodel = "model"\ncontext = { environment = "env" }\n')
    host.run("record prediction calls.jsonl --mapping calls.toml --lenient --dry-run")
    imported = host.run("record prediction calls.jsonl --mapping calls.toml --lenient")
    host.run("status --as ada")
    host.run(f"records retract {imported['first_record']}-{imported['last_record']} --reason Mistake")
    host.run("records export")
    server.ask("/v1/traces", {"resourceSpans": []})
    server.ask("/v1/traces", {"resourceSpans": "malformed"}, status=400)

    (host.home / "calls.log").write_text(f"2025-02-01T01:00:00 {MODEL}\nTraceback\n")
    pattern = r"pattern = '^(?<at>\S+) (?<model>\S+)$'"
    (host.home / "text.toml").write_text(f'version = 1\n{pattern}\nmodel = "model"\ntime = "at"\n')
    host.run("record prediction calls.log --mapping text.toml --lenient")


def plans(host: Machine) -> None:
    model = "did:example:planned"
    propose = f"propose authorize-model {model} --title Title --approve --as ada"
    vote = f"vote {model} approve --reason Tested --as bea"
    narrower = f"{propose} --scope environment=test --dry-run"
    for line in (f"{propose} --dry-run", propose, narrower, f"{vote} --dry-run", vote, propose, f"status {model}"):
        host.run(line)
    host.run(f"{freezing(model)} --as ada --dry-run")


def approve_folder(host: Machine) -> None:
    (host.home / "model").mkdir()
    (host.home / "model/config.json").write_text("{}")
    (host.home / "model/weights.bin").write_text("weights")
    decide(host, f"authorize-model {FOLDER_MODEL} --artifact model")


def file_lists(host: Machine, server: Server) -> None:
    approve_folder(host)
    host.run(f"proposal show {FOLDER_MODEL}")
    (host.home / "model/config.json").rename(host.home / "model/added.json")
    (host.home / "model/weights.bin").write_text("other")
    host.run(CHECK_FOLDER, 3)
    server.ask(f"/v1/check?subject={FOLDER_MODEL}&kind=model&context=artifact={'0' * 64}&files=true")


@contextmanager
def waiting_for_the_approved_files(host: Machine) -> Iterator[None]:
    with host.background(wrapped(FOLDER_MODEL, "--artifact model --resume")):
        wait_until(lambda: "approved_files" in host.attempt("leases").stdout, "the waiting wrapper")
        yield


def upgrades(host: Machine, server: Server) -> None:
    """The folder's files have changed, so a wrapper waits, and a member proposes the new ones."""
    with waiting_for_the_approved_files(host):
        for line in ("leases", "status --as ada", f"status {FOLDER_MODEL}"):
            assert host.run(line)["waiting_wrappers"]
        for path in ("/v1/status", "/metrics"):
            server.ask(path)
    host.run(f"propose renew {FOLDER_MODEL} --artifact model --as ada")


def request_release(server: Server, model: str, status: int = 200) -> dict:
    body = {"title": "Title", "action": {"authorize-model": {"subject": model}}}
    return server.ask("/v1/proposal-requests", body, status)


def version(number: int) -> str:
    """The digest of one version of the released model."""
    return hashlib.sha256(str(number).encode()).hexdigest()


def release_version(job: Machine, number: int, keep: list[int]) -> dict:
    kept = " ".join(f"--keep {version(old)}" for old in keep)
    return job.run(f"propose authorize-model {RELEASED_MODEL} --artifact {version(number)} {kept} --title T --remote")


def pipeline(host: Machine, url: str) -> None:
    """A job without a key asks for a model through the route, and then for its renewal with the command."""
    server = Server(url, host.transcript)
    server.token = host.run(f"token create ci --propose {RELEASED_MODEL} --member ada")["secret"]
    host.run("token list")
    vote = request_release(server, RELEASED_MODEL)["proposal_id"]
    request_release(server, MODEL, status=403)
    for member in ("ada", "bea"):
        host.run(f"vote {vote} approve --as {member}")
    host.run(f"proposal show {vote}")

    job = Machine(host.program, host.home, host.env | {"ALTHING_URL": url, "ALTHING_TOKEN": server.token})
    job.transcript = host.transcript
    assert job.run(f"propose renew {RELEASED_MODEL} --artifact model --duration 10d --remote")["outcome"] == "waiting"
    (host.home / "eval.txt").write_text("0.97")
    rerun = f"propose renew {RELEASED_MODEL} --artifact model --duration 10d --cite eval.txt --remote"
    assert job.run(rerun)["lacks_citations"]
    assert release_version(job, 2, keep=[1])["unknown_keep"]
    terms = {"subject": RELEASED_MODEL, "scope": {"artifact": [version(3)]}}
    request = {"title": "Title", "action": {"authorize-model": terms}, "keep": [version(1)]}
    assert server.ask("/v1/proposal-requests", request)["unknown_keep"]


def other_stops(host: Machine, server: Server) -> None:
    """Ada asks for a freeze, with the command and through the server, after bea has voted for a revocation."""
    by_command, by_server = models = ("did:example:disputed", "did:example:contested")
    for model in models:
        decide(host, f"authorize-model {model}")
        host.run(f"propose revoke-model {model} --title Unsafe --approve --as bea")
    assert host.run(f"{freezing(by_command)} --as ada", 3)["other_stops"]

    freeze = host.run(f"propose emergency-freeze {by_server} --duration 2d --title Incident --as ada")["proposal_id"]
    signer = Server(server.url, host.transcript)
    signer.token = host.run("token create voter --scope read --scope sign --member ada")["secret"]
    assert signer.ask(f"/v1/proposals/{freeze}/votes", {"decision": "approve"})["other_stops"]
    host.run("token revoke voter")


def false_alarm(host: Machine) -> None:
    """A majority's plain stop revokes a model, and a member proposes its grant again with an evaluation."""
    model = "did:example:alarm"
    grant = decide(host, f"authorize-model {model}")
    stop = f"stop {model} --reason Incident"
    host.run(f"{stop} --as ada --dry-run")
    host.run(f"{stop} --as ada", 3)
    assert host.run(f"{stop} --as bea")["revoked"]
    host.run(f"status {model}")

    vote = host.run(f"propose renew {grant} --cite eval.txt=https://ci.example/eval.txt --as ada")["proposal_id"]
    assert host.run(f"proposal show {vote}")["parameters"]["citations"]


def replace_a_running_version(host: Machine) -> None:
    """Causes an outage: version 2 replaces version 1 while that runs."""
    first = decide(host, f"authorize-model {VERSIONED_MODEL} --scope version=1")
    with host.background(wrapped(VERSIONED_MODEL, "--context version=1")) as process:
        wait_until(lambda: any(it["subject"] == VERSIONED_MODEL for it in host.run("leases")["leases"]), "the lease")
        decide(host, f"authorize-model {VERSIONED_MODEL} --scope version=2 --replaces {first}")
        process.wait()
    assert "outage" in [alert["kind"] for alert in host.run("status")["attention"]]


def second_import(host: Machine) -> None:
    """The file has a row that the board has revoked, and lacks one that it has approved."""
    (host.home / "systems.csv").write_text("name,owner\nMenu,Kitchen\nScribe,Ward\nCoder,Billing\n")
    host.run("inventory import systems.csv --as ada")
    for member in ("ada", "bea"):
        host.run(f"vote urn:model:Coder reject --reason Untested --as {member}")
        host.run(f"vote urn:model:Menu approve --as {member}")
        host.run(f"vote urn:model:Scribe approve --as {member}")
    decide(host, "revoke-model urn:model:Menu")

    (host.home / "systems.csv").write_text("name,owner\nMenu,Kitchen\n")
    report = host.run("inventory import systems.csv --as ada")
    assert report["refused"] and report["missing"]


def uses(host: Machine, server: Server) -> None:
    """Revokes an imported system that nothing enforces."""
    system = "urn:model:Sepsis"
    for member in ("ada", "bea"):
        host.run(f"vote {system} approve --as {member}")
    for path in ("/v1/authorizations", "/inventory.csv?by=use", "/inventory.csv?risk=high"):
        server.ask(path)
    decide(host, f"revoke-model {system}")
    host.run("status --as ada")
    host.run(f"status {system}")
    server.ask("/v1/status")


def refusals(host: Machine, server: Server) -> None:
    """Starts a model that was revoked, and one that was never approved."""
    for model in ("urn:model:Sepsis", "did:example:refused"):
        host.run(f"run {model} --kind model --context environment=prod -- /bin/true", 3)
    for line in ("status --as ada", "status urn:model:Sepsis", "status did:example:refused"):
        assert host.run(line)["refused"]
    server.ask("/v1/status")


def signer_seed(name: str) -> bytes:
    return hashlib.sha256(name.encode()).digest()


def write_signer(machine: Machine, name: str) -> None:
    """Writes the script that stands in for an HSM. It is named after its key; see `import_with_signer`."""
    script = f"""import sys
from collections.abc import Iterator
from contextlib import contextmanager
from cryptography.hazmat.primitives.asymmetric.mldsa import MLDSA44PrivateKey
sys.stdout.buffer.write(MLDSA44PrivateKey.from_seed_bytes({signer_seed(name)!r}).sign(sys.stdin.buffer.read()))"""
    (machine.home / name).write_text(f"exec {shlex.join([sys.executable, '-Bc', script])}\n")


def import_with_signer(machine: Machine, name: str) -> None:
    public = MLDSA44PrivateKey.from_seed_bytes(signer_seed(name)).public_key()
    (machine.home / "public.pem").write_bytes(public.public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo))
    write_signer(machine, name)
    # The stored path is absolute, and this one exists everywhere. The shell runs its first argument, the key's name.
    machine.run(f"key import {name} public.pem --signer /bin/sh")


def operations(program: Path, work: Path) -> list:
    """A host with failing notifications, an expiring token and a silent replica moves. Returns the transcript."""
    clock = clock_at(WRITTEN)
    host, fleet, successor = (Machine(program, work / name, clock) for name in ("moving", "fleet", "moved"))
    host.run("key new ada --algorithm ML-DSA-44")
    host.run("init --name Clinic --founder ada")
    decide(host, f"authorize-model {MODEL}")
    token = host.run("token create fleet --scope read --scope record --expires 2025-02-01T10:00:00Z")["secret"]

    clock.update(clock_at("2025-02-01T09:00:00Z"))
    failing = f"--mail board@clinic.example --sendmail /bin/false --webhook http://127.0.0.1:{free_port()}/"
    with host.serve(f"--access tokens {failing}") as server:
        server.token = token
        wait_until((host.home / LEDGER / "webhook.json").exists, "the server's first look")
        fleet.run(f"join {server.url} --token {token}")
        fleet.run(f"run {MODEL} --kind model -- /bin/true")
        wait_until(lambda: fleet.attempt("status") and replica_ids(host), "the replica to be listed")
        decide(host, f"revoke-model {MODEL}")
        for warning in ("mail_failures", "webhook_failure", "expiring_tokens"):
            wait_until(lambda warning=warning: json.loads(host.attempt("status").stdout)[warning], warning)
        server.ask("/v1/status")
        for line in ("status", "token list", "leases", f"leases --clear {replica_ids(host)[0]}"):
            host.run(line)

    host.run("backup ../final.tar.gz --final --with-keys")
    successor.run("restore ../final.tar.gz --moved")
    successor.run("restore --in-place --retire-original")
    return host.transcript + successor.transcript


def missed_stop(program: Path, work: Path) -> list:
    """A replica that is cut off runs a revoked model. An auditor reads both members' copies. Returns the transcript."""
    clock = clock_at(WRITTEN)
    directory = work / "missed"
    directory.mkdir()
    host, replica, auditor = (Machine(program, directory / name, clock) for name in ("host", "replica", "auditor"))
    port = free_port()
    group = found(host, replica, f"--url http://127.0.0.1:{port}")
    decide(host, f"authorize-model {MODEL}")
    run_once = f"run {MODEL} --kind model -- /bin/true"
    with host.serve(port=port) as server:
        replica.run(f"join {server.url}")
        replica.run(run_once)
    host.run(run_once)
    decide(host, f"revoke-model {MODEL}")

    clock.update(clock_at("2025-02-01T02:00:00Z"))
    replica.run(run_once)
    assert replica.run("status")["health"]["allows_until"]
    with host.serve(port=port):
        assert replica.run("status")["after_stop"][0]["processes"]
        replica.run("export --records ../auditor/cid")
    host.run("export --records ../auditor/ada")

    copies = f"--ledger ada --also cid --group {group}"
    assert "ran_after_stop" in [finding["kind"] for finding in auditor.run(f"verify {copies}")["copy"]["findings"]]
    auditor.run(f"report {copies} --since 2025-01-01 --out report.html")
    return host.transcript + replica.transcript + auditor.transcript


def replica_ids(host: Machine) -> list[str]:
    """Stays out of the transcript, whose fields must not depend on how often a condition was polled."""
    return [machine["id"] for machine in json.loads(host.attempt("leases").stdout)["machines"]]


def backups(host: Machine) -> None:
    elsewhere = "--ledger spare/ledger --keys spare/keys --state spare/state"
    host.run("backup backup.tar.gz --with-keys")
    host.run(f"restore backup.tar.gz {elsewhere}")
    host.run(f"restore backup.tar.gz --if-missing {elsewhere}")
    assert host.run(f"restore backup.tar.gz {elsewhere}")["restored_at"]
    host.run(f"status --as ada {elsewhere}")
    host.run(f"restore --discard-history {elsewhere}")
    host.run(f"records verify {elsewhere}")
    host.run(f"restore --in-place {elsewhere}")

    decide(host, "authorize-agent did:example:after-the-backup")
    assert host.run("restore backup.tar.gz", 1)["error"]["code"] == "restore.not-empty"


def tools(host, source):
    host.run(f"{RECORD} --dry-run", stdin='{"patient":"kept","input":1}\n')
    host.run(f"token revoke {host.run('token list')['tokens'][0]['id']}")
    newest = host.run(RECORD, stdin='{"patient":"kept","input":1}\n')["last_hash"]
    for line in [
        "log",
        "export --format audit-json",
        # Without keys it can't anchor, and so has findings.
        "export --records unanchored --keys none",
        "records verify --ledger unanchored --member ada",
        "export --records audit",
        "records verify --ledger audit --member ada",
        f"records find --ledger audit --hash {newest}",
        "verify --explain",
        "policy lint",
        "replay --without bea",
        "artifact policy.json",
        "receipt show receipt.json --members members.json",
        f"import {LEDGER} --ledger imported",
        f"diff {LEDGER} imported",
        f"record older-log '{source}/tests/vectors/older-log.jsonl'",
        f"simulate run '{source}/examples/scenarios/one-liar.toml'",
        f"simulate run '{source}/examples/scenarios/close-vote.toml'",
        f"simulate sweep '{source}/examples/scenarios/one-liar.toml'",
        "simulate search --runs 1",
        f"simulate search '{source}/examples/scenarios/one-liar.toml' --runs 1",
        "receipt verify receipt.json --members members.json",
        "copy-program copied",
        "demo",
    ]:
        host.run(line)


def failures(host):
    segment = next((host.home / "imported/ledger").glob("*.jsonl"))
    segment.write_text(segment.read_text().replace('"Twice"', '"Other"'))
    for line, code, error in [
        ("verify --ledger missing", 1, "ledger.not-found"),
        ("vote", 2, "usage"),
        ("proposal show missing", 3, "proposal.unknown"),
        ("proposal show ''", 3, "proposal.ambiguous"),
        ("node show missing", 3, "member.unknown"),
        ("vote did:example:open approve --as missing", 4, "key.not-found"),
    ]:
        assert host.run(line, code)["error"]["code"] == error, line
    host.run("verify --ledger imported", 10)
    host.run("verify --explain --ledger imported", 10)
    host.run("repair --ledger imported --out repaired --state other-state")
