"""A group of three on one machine, for the tests in this directory."""

import os
import shlex
import tempfile
import unittest
from datetime import UTC, datetime, timedelta
from pathlib import Path

from support.ports import free_port
from support.program import Runner, places


def in_days(days):
    return f"--now {datetime.now(UTC) + timedelta(days=days):%Y-%m-%dT%H:%M:%SZ}"


class Machine(Runner):
    def command(self, *lines):
        return [self.program, *shlex.split(" ".join(lines))]


class GroupTest(unittest.TestCase):
    def setUp(self):
        self.home = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.port = free_port()
        self.url = f"http://localhost:{self.port}"
        self.host = Machine(env={"PATH": os.environ["PATH"], **places(self.home)}, cwd=self.home)
        for member in ("ada", "bo", "cy"):
            self.host.run(f"key new {member}")
        self.host.run(f"init --name Test --founder ada --founder bo --founder cy --url {self.url}")

    def client(self, token):
        """A machine with a token, but no ledger."""
        env = {**places(self.home / "client"), "ALTHING_URL": self.url, "ALTHING_TOKEN": token}
        return Machine(env=env, cwd=self.home)

    def decide(self, what, decision="approve"):
        vote = self.host.run(f"propose {what} --title Test --as cy")["proposal_id"]
        self.vote(vote, decision)
        return vote

    def vote(self, vote, decision="approve"):
        for member in ("ada", "bo"):
            self.host.run(f"vote {vote} {decision} --as {member}")
