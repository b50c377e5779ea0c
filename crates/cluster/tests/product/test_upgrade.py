"""A rolling upgrade. ALTHING_RELEASED names a directory with both programs of the latest release."""

import json
import os
import unittest
from pathlib import Path

from members import GroupTest, Member, propose
from support.program import ALTHING
from support.waiting import wait_until

RELEASED = Path(os.environ.get("ALTHING_RELEASED", "")).absolute() / "althing"


def submit(member, line):
    statement = member.attempt(f"{line} --out -")
    assert statement.returncode == 0, statement.stderr
    submitted = lambda: member.attempt(f"cluster submit {member.ledger}", stdin=statement.stdout).returncode == 0  # noqa: E731
    wait_until(submitted, line)


def decide(members, action):
    submit(members[0], f"propose {action} --title Test")
    proposal = members[0].run("proposal list")["proposals"][-1]["proposal_id"]
    for member in members:
        wait_until(lambda member=member: member.attempt(f"proposal show {proposal}").returncode == 0, "the proposal")
        submit(member, f"vote {proposal} approve")


@unittest.skipUnless("ALTHING_RELEASED" in os.environ, "it needs an earlier release")
class Upgrade(GroupTest):
    def start(self, member):
        member.process = member.spawn("cluster", "run", member.ledger)
        wait_until(member.cluster, "the node")

    def test_nodes_are_upgraded_one_by_one_and_agree_on_the_validators_throughout(self):
        members = [Member(self, f"node{number}", RELEASED) for number in range(1, 6)]
        members[0].output("--json cluster init old --nodes 5 --port 1")
        for member in members:
            member.ledger = self.dir / "old" / member.name
            member.env |= {"ALTHING_LEDGER": str(member.ledger), "ALTHING_KEYS": str(member.ledger / "keys")}
            config = member.ledger / "cluster.toml"
            peers = json.dumps([other.address for other in members if other is not member])
            config.write_text(f'{config.read_text().splitlines()[0]}\nlisten = "{member.address}"\npeers = {peers}\n')
            self.start(member)
        for member in members[:4]:
            decide(members[:4], f"change-node {member.name} --role cluster-validator")

        for member in members:
            wait_until(lambda member=member: member.cluster()["weight_of_all"] == 4, "the validators")
        for step, member in enumerate(reversed(members)):
            self.assertEqual({other.cluster()["weight_of_all"] for other in members}, {4})
            member.stop()
            member.program = ALTHING
            self.start(member)
            decide(members[:4], f"authorize-model m{step}")
            for other in members:
                other.awaits(f"m{step}", 0)

        members[1].output("checkpoint create --as node2")
        for member in members:
            member.output(f"--json cluster verify {member.ledger}")

    def test_a_released_replica_of_the_former_host_still_learns_of_revocations(self):
        members = self.found()
        fleet = self.fleet("fleet", of=members[0], program=RELEASED)
        self.move_into_cluster(members)
        fleet.awaits("triage", 0, "--max-staleness 8s")
        propose(members[1:], "revoke-model triage")
        fleet.awaits("triage", 3)
