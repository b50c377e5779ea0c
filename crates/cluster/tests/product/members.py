"""Organizations with their own keys and directories, each running the programs as the manual says."""

import json
import os
import subprocess
import tempfile
import unittest
import urllib.error
import urllib.request
from pathlib import Path

from support.ports import free_port
from support.program import ALTHING, Runner, places
from support.waiting import wait_until

OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class Member(Runner):
    """One machine. `program` may be that of an earlier release, with its `althing-cluster` beside it."""

    def __init__(self, test, name, program=ALTHING):
        self.test, self.name, self.home = test, name, test.dir / name
        self.home.mkdir()
        self.port, self.address = free_port(), f"127.0.0.1:{free_port()}"
        self.url, self.process = f"http://127.0.0.1:{self.port}", None
        env = {name: value for name, value in os.environ.items() if not name.startswith("ALTHING")}
        env |= places(self.home)
        env |= {"ALTHING_LOG": "error", "RUST_LOG": os.environ.get("RUST_LOG", "althing_cluster=error")}
        super().__init__(program, env, cwd=test.dir)
        self.ledger = self.home / "ledger"

    def command(self, *lines):
        return super().command(*" ".join(lines).split())

    def spawn(self, *command):
        process = subprocess.Popen([self.program, *command], env=self.env, stdout=subprocess.DEVNULL)
        self.test.addCleanup(process.wait)
        self.test.addCleanup(process.kill)
        return process

    def serve(self, *options):
        listen = "--listen", f"127.0.0.1:{self.port}", "--access", "open"
        self.process = self.spawn("serve", *listen, "--grace", "1", *options)
        wait_until(lambda: self.get("/healthz")[0], f"{self.name}'s server", process=self.process)

    def stop(self):
        self.process.terminate()
        assert self.process.wait() == 0

    def kill(self):
        self.process.kill()
        self.process.wait()
        wait_until(lambda: not self.cluster(), "the node to exit with its server")

    def get(self, path, body=None):
        headers = {"Content-Type": "application/json"}
        try:
            with OPENER.open(urllib.request.Request(self.url + path, body and body.encode(), headers)) as answer:
                return answer.status, answer.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()
        except OSError:
            return None, ""

    def cluster(self):
        done = self.attempt(f"cluster status {self.ledger} --json")
        return json.loads(done.stdout) if done.returncode == 0 else {}

    def become_node(self, peers):
        self.output(f"--json cluster setup --listen {self.address}", *(f"--peer {peer.address}" for peer in peers))

    def check(self, model, options=""):
        return self.attempt(f"check {model} --kind model {options}").returncode

    def awaits(self, model, code, options=""):
        wait_until(lambda: self.check(model, options) == code, f"{self.name}: {model} {options} to exit {code}")

    def hears(self, *missing):
        wait_until(lambda: self.cluster().get("missing") == list(missing), f"{self.name} to miss {missing}")

    def vote(self, proposal, code=0):
        wait_until(lambda: self.attempt(f"proposal show {proposal}").returncode == 0, "the proposal")
        return self.run(f"vote {proposal} approve", code=code)


def propose(members, action):
    proposal = members[0].run(f"propose {action} --title Test --approve")["proposal_id"]
    for member in members[1:]:
        member.vote(proposal)
    return proposal


class GroupTest(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.dir = Path(directory.name)

    def found(self, names="abcd", program=ALTHING):
        """A hosted group, which has granted the model `triage`."""
        host, *others = members = [Member(self, name, program) for name in names]
        for member in members:
            member.run(f"key new {member.name}")
            (self.dir / f"{member.name}.json").write_text(json.dumps(member.run(f"key show {member.name}")))
        founders = " ".join(f"--founder {name}.json" for name in names)
        host.run(f"init --name Nordic {founders} --url {host.url} --out founding.json")
        for member in others:
            member.run("founding sign founding.json")
        host.run("init --from founding.json")
        host.serve()
        for member in others:
            member.run(f"join {host.url}")
        propose(members, "authorize-model triage")
        return members

    def move_into_cluster(self, members, announces=False):
        members[0].stop()
        for member in members:
            member.become_node(members)
            member.serve(*(["--url", member.url] if announces else []))
        for member in members:
            member.hears()

    def cluster(self):
        members = self.found()
        self.move_into_cluster(members)
        return members

    def fleet(self, name, of, program=ALTHING):
        fleet = Member(self, name, program)
        token = of.run(f"token create {name} --scope read")["secret"]
        fleet.joined = fleet.run(f"join {of.url} --token {token}")
        return fleet

    def claim(self, name, at):
        newcomer = Member(self, name)
        newcomer.run(f"key new {name}")
        newcomer.run(f"key claim {name} --group {at.cluster()['ledger']} --out {name}.claim")
        return newcomer
