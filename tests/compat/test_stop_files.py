"""What a release kept about stops, leases and peers still has its effect."""

import json
import shutil
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest
import tour
from machine import WRITTEN, Machine, clock_at, fixtures_named, save
from support.ports import free_port
from support.program import ROOT
from support.waiting import TIMEOUT_SECONDS, wait_until

AGENT = "did:example:agent"
LOST = "did:example:lost"
OMITTED = "did:example:omitted"
SPOOLED = "did:example:spooled"
# With this term, the lease of a dead wrapper has not yet expired when the fixtures are read.
UNEXPIRED = "--tolerance 86400"


def found_four(members: list[Machine]) -> int:
    """Founds a group of ada, who hosts, and bea, cid and dan, and grants a model and an agent. Returns the port."""
    host, *others = members
    for machine, name in zip(members, ("ada", "bea", "cid", "dan"), strict=True):
        machine.run(f"key new {name} --algorithm ML-DSA-44")
        machine.run(f"key show {name} --out ../{name}.json")
    port = free_port()
    founders = "--founder ada:2 --founder ../bea.json --founder ../cid.json --founder ../dan.json"
    host.run(f"init --name Clinics {founders} --url http://127.0.0.1:{port} --out ../founding.json")
    for machine in others:
        machine.run("founding sign ../founding.json")
    host.run("init --from ../founding.json")
    with host.serve(port=port) as server:
        for machine in others:
            machine.run(f"join {server.url}")
        for action in (f"authorize-model {tour.MODEL}", f"authorize-agent {AGENT}"):
            proposal = host.run(f"propose {action} --title Title --approve")["proposal_id"]
            for machine in others:
                if machine.run(f"vote {proposal} approve")["status"] == "passed":
                    break
        for machine in others:
            machine.run("status")
    return port


def found_small(members: dict[str, Machine]) -> int:
    """Founds a group with one vote each, which its first member hosts. Returns the port.

    Signatures take most of an archive's space, so prefer this to `found_four`.
    """
    host, *others = members.values()
    for name, machine in members.items():
        machine.run(f"key new {name} --algorithm ML-DSA-44")
        machine.run(f"key show {name} --out ../{name}.json")
    port = free_port()
    own, *names = members
    founders = f"--founder {own} " + " ".join(f"--founder ../{name}.json" for name in names)
    host.run(f"init --name Clinics {founders} --url http://127.0.0.1:{port} --out ../founding.json")
    for machine in others:
        machine.run("founding sign ../founding.json")
    host.run("init --from ../founding.json")
    with host.serve(port=port) as server:
        for machine in others:
            machine.run(f"join {server.url}")
    return port


def pending(program: Path, work: Path, saved: Path) -> None:
    """With the host down, bea and cid freeze the model, and bea alone asks to freeze the agent. Dan hears nothing."""
    clock = clock_at(WRITTEN)
    host, bea, cid, dan = members = [Machine(program, work / name, clock) for name in ("host", "bea", "cid", "dan")]
    host_port, port = found_four(members), free_port()
    with bea.serve(f"--url http://127.0.0.1:{port}", port):
        with host.serve(port=host_port):
            for machine in (cid, dan):
                wait_until(lambda machine=machine: "bea" in machine.run("status")["reach"]["reached"], "bea's address")
        bea.run(tour.freezing(tour.MODEL), 3)
        assert cid.run(tour.freezing(tour.MODEL))["stopped"]
        wait_until(lambda: bea.attempt(tour.CHECK).returncode == 3, "the stop")
        bea.run(tour.freezing(AGENT), 3)
    (bea.home / "port").write_text(str(port))
    save(saved, host=host, bea=bea, cid=cid, dan=dan)


@contextmanager
def omitting_proxy(port: int, upstream: str) -> Iterator[None]:
    """Passes every request on to a host, except that it acknowledges statements and drops them."""

    class Handler(BaseHTTPRequestHandler):
        def forward(self) -> None:
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            status, headers, answer = 200, [("Content-Type", "application/json")], b'{"recorded":[]}'
            if self.path != "/v1/statements":
                connection = HTTPConnection(upstream.removeprefix("http://"), timeout=TIMEOUT_SECONDS)
                connection.request(self.command, self.path, body, dict(self.headers))
                response = connection.getresponse()
                status, headers, answer = response.status, response.getheaders(), response.read()
            self.send_response_only(status)
            for name, value in headers:
                if name.lower() not in ("connection", "content-length", "transfer-encoding"):
                    self.send_header(name, value)
            self.send_header("Content-Length", str(len(answer)))
            self.send_header("Connection", "close")
            self.end_headers()
            with suppress(ConnectionError):  # A command may exit without reading its answer.
                self.wfile.write(answer)

        do_GET = do_POST = forward

    with ThreadingHTTPServer(("127.0.0.1", port), Handler) as proxy:
        threading.Thread(target=proxy.serve_forever).start()
        try:
            yield
        finally:
            proxy.shutdown()


def omission(program: Path, work: Path, saved: Path) -> None:
    """A host has just begun to omit a replica's proposal, so the replica does not report that yet."""
    clock = clock_at(WRITTEN)
    host, replica = Machine(program, work / "omitter", clock), Machine(program, work / "omitted", clock)
    tour.found(host, replica)
    port = free_port()
    with host.serve() as server, omitting_proxy(port, server.url):
        replica.run(f"join http://127.0.0.1:{port}")
        replica.attempt(f"propose authorize-agent {OMITTED} --title Title")
        assert "omit" not in json.dumps(replica.run("status")["health"])
    assert (replica.home / tour.LEDGER / "offered.json").exists()
    save(saved, omitter=host, omitted=replica)


def leases(program: Path, work: Path, saved: Path) -> None:
    """One command was stopped and confirmed, one wrapper was killed, and one could not report its end."""
    clock = clock_at(WRITTEN)
    host, wrapper = Machine(program, work / "enforcer", clock), Machine(program, work / "wrapper", clock)
    host.run("key new ada --algorithm ML-DSA-44")
    host.run("init --name Clinic --founder ada")
    for model in (tour.MODEL, LOST, SPOOLED):
        tour.decide(host, f"authorize-model {model}")

    stop = tour.stop_a_command(host, tour.MODEL, ["ada"])
    host.run(f"receipt create --stop {stop} --as ada --out stopped.json")

    wrapper.env = clock | {"ALTHING_URL": f"http://127.0.0.1:{(port := free_port())}"}
    with host.serve(port=port) as server, wrapper.background(tour.wrapped(SPOOLED, UNEXPIRED)) as process:
        wait_until(lambda: SPOOLED in json.dumps(host.run("leases")), "the remote lease")
        server.process.kill()
        server.process.wait()
        process.terminate()
        process.wait()
    (wrapper.home / "port").write_text(str(port))

    with host.background(tour.wrapped(LOST, UNEXPIRED)):
        wait_until(lambda: LOST in json.dumps(host.run("leases")), "the lease")
    save(saved, enforcer=host, wrapper=wrapper)

    host.run("leases --confirm off")
    save(saved, unconfirming=host)


def cluster_term(program: Path, work: Path, saved: Path) -> None:
    """A host moved to a cluster, and then restored its ledger directory from a backup made before that."""
    host = Machine(program, work / "clustered", clock_at(WRITTEN))
    host.run("key new ada --algorithm ML-DSA-44")
    host.run("init --name Clinic --founder ada")
    tour.decide(host, f"authorize-model {tour.MODEL}")
    backup = shutil.copytree(host.home / tour.LEDGER, work / "backup")
    host.run(f"cluster setup --listen 127.0.0.1:{free_port()}")
    shutil.rmtree(host.home / tour.LEDGER)
    backup.rename(host.home / tour.LEDGER)
    save(saved, clustered=host)


restored = fixtures_named("stops")
restored_from_cluster = fixtures_named("cluster-term")


def open_leases(machine):
    return {lease["subject"]: lease for lease in machine.run("leases")["leases"]}


def test_a_pending_stop_denies_while_the_host_is_down(restored):
    for name in ("bea", "cid"):
        member = restored(name)
        assert not member.run(tour.CHECK, 3)["allowed"]
        member.run(f"check {AGENT} --kind agent")


def test_a_pending_stop_reaches_the_host_with_the_ballots_of_others(restored):
    host, cid = restored("host"), restored("cid")
    host.run(f"{tour.CHECK} --offline")
    with host.serve(port=cid.port_in("host.json")):
        wait_until(lambda: not cid.run("status")["pending_stops"], "the stop to be recorded")
    assert host.run(tour.CHECK, 3)["reason"] == "frozen"


def test_a_peer_is_asked_at_its_stored_address_and_its_incomplete_stop_is_joined(restored):
    bea, dan = restored("bea"), restored("dan")
    dan.run(f"{tour.CHECK} --offline")
    with bea.serve(port=(bea.home / "port").read_text()):
        wait_until(lambda: dan.attempt(tour.CHECK).returncode == 3, "the stop from the peer")
        (stop,) = dan.run(tour.freezing(AGENT), 3)["stops"]
    assert stop["awaited"] == ["ada", "cid"]


def test_a_host_remembers_its_replicas_and_their_version(restored):
    outdated = restored("host").run("status")["outdated_replicas"]
    assert sorted(entry.split()[0] for entry in outdated) == ["bea", "cid", "dan"]


def test_an_omission_is_timed_from_before_the_upgrade(restored):
    host, replica = restored("omitter"), restored("omitted")
    with host.serve() as server, omitting_proxy(replica.port_in("host.json"), server.url):
        assert replica.run("status")["health"]["state"] == "omitted"


def test_a_confirmation_still_counts(restored):
    host = restored("enforcer")
    # Without its keys, the installation can't simply confirm again.
    (stop,) = host.run("status --keys none")["confirmations"]
    assert [member["outcome"] for member in stop["members"]] == ["stopped"]


def test_a_receipt_for_a_stop_verifies(restored):
    host = restored("enforcer")
    ledger = host.run("verify")["ledger"]
    assert host.run(f"receipt show stopped.json --group {ledger}")["complete"]
    verifier = ROOT / "examples/independent/verify_checkpoint.py"
    report = subprocess.check_output([sys.executable, verifier, host.home / "stopped.json", "--ledger", ledger])
    assert b"ada: stopped" in report


def test_a_lost_lease_counts_as_running_until_it_is_cleared(restored):
    host = restored("enforcer")
    assert open_leases(host)[LOST]["lost"]
    host.run(tour.freezing(LOST))

    def outcome():
        (stop,) = (stop for stop in host.run("status")["confirmations"] if stop["subject"] == LOST)
        return stop["members"][0]["outcome"]

    assert outcome() == "still-running"
    host.run("leases --clear lost")
    assert LOST not in open_leases(host)
    assert outcome() != "still-running"


def test_the_spooled_end_of_a_lease_is_delivered(restored):
    host, wrapper = restored("enforcer"), restored("wrapper")
    assert SPOOLED in open_leases(host)
    with host.serve(port=(wrapper.home / "port").read_text()) as server:
        wrapper.env = wrapper.env | {"ALTHING_URL": server.url}
        with wrapper.background(tour.wrapped(LOST)):
            wait_until(lambda: SPOOLED not in open_leases(host), "the end of the lease")


@pytest.mark.parametrize(("name", "confirms"), [("enforcer", True), ("unconfirming", False)])
def test_confirmations_stay_on_or_off(restored, name, confirms):
    assert restored(name).run("leases")["confirms"] == confirms


def test_a_backup_from_before_the_cluster_does_not_host_again(restored_from_cluster):
    assert "moved to a cluster" in json.dumps(restored_from_cluster("clustered").run(tour.CHECK, 1))
