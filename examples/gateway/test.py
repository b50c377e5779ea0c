"""Both gateways against a real ledger and server: they act while the group allows it, and only then."""

import json
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from mcp import Client, StdioServerParameters

import toolkit

ALTHING = os.environ.get("ALTHING", "althing")
AGENT = "did:example:pharmacist"


def althing(*arguments: str) -> dict:
    ran = subprocess.run([ALTHING, "--json", "--no-input", *arguments], stdout=subprocess.PIPE)
    answer = json.loads(ran.stdout)
    assert ran.returncode == 0, answer
    return answer


def decide(*proposal: str) -> None:
    proposed = althing("propose", *proposal, "--title", "Refills", "--as", "clinic")
    for member in ("clinic", "university"):
        althing("vote", proposed["proposal_id"], "approve", "--as", member)


class Gateways(unittest.IsolatedAsyncioTestCase):
    def setUp(self) -> None:
        home = self.enterContext(tempfile.TemporaryDirectory())
        for place in ("ledger", "keys", "state"):
            os.environ[f"ALTHING_{place.upper()}"] = f"{home}/{place}"
        for member in ("clinic", "university"):
            althing("key", "new", member)
        althing("init", "--name", "Pharmacies", "--founder", "clinic", "--founder", "university")
        command = [ALTHING, "serve", "--listen", "127.0.0.1:0", "--json", "--log", "error"]
        self.server = self.enterContext(subprocess.Popen(command, stdout=subprocess.PIPE))
        self.addCleanup(self.server.kill)
        toolkit.ALTHING = json.loads(self.server.stdout.readline())["url"]
        toolkit.TOKEN = althing("token", "create", "gateway", "--scope", "check")["secret"]

    async def test_they_act_while_the_group_allows_it(self) -> None:
        program = str(Path(__file__).with_name("mcp_tool.py"))
        environment = {"ALTHING_URL": toolkit.ALTHING, "ALTHING_TOKEN": toolkit.TOKEN}
        async with Client(StdioServerParameters(command=sys.executable, args=[program], env=environment)) as client:
            await self.refilling_answers("the group never allowed it", client)
            decide("authorize-agent", AGENT, "--scope", "tool=refill", "--scope", "tool=refill_by_mail")
            await self.refilling_answers("Refilled for Anna.", client)
            decide("revoke-agent", AGENT)
            await self.refilling_answers("the group ended its grant", client)
            decide("authorize-agent", AGENT, "--scope", "tool=refill", "--scope", "tool=refill_by_mail")
            await self.refilling_answers("Refilled for Anna.", client)
            self.server.kill()
            self.server.wait()
            await self.refilling_answers("Connection refused", client)

    async def refilling_answers(self, expected: str, client: Client) -> None:
        try:
            answer = toolkit.refill(action="refill", patient="Anna")
        except toolkit.GovernanceDenied as denied:
            answer = str(denied)
        self.assertIn(expected, answer)
        for tool in ("refill", "refill_by_mail"):
            result = await client.call_tool(tool, {"patient": "Anna"})
            self.assertIn(expected, result.content[0].text)


if __name__ == "__main__":
    unittest.main(buffer=True)
