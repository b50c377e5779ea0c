"""A server's questions, with the official SDKs and FastMCP under both revisions of the protocol."""

import json
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from conftest import Machine
from support.program import ALTHING

PROGRAMS = Path(__file__).parent / "questions"
OLD, NEW = "2025-11-25", "2026-07-28"

# Every call is for 80 in test. The answer to its question, and what the server may then pay.
ANSWERS = [
    ({"amount": 80, "env": "test"}, "80 test"),
    ({"amount": 90, "env": "test"}, "90 test"),
    ({"amount": 900, "env": "test"}, None),
    ({"env": "test"}, None),
    ({"amount": 80, "env": "prod"}, None),
    ({"amount": 80}, None),
    ({"amount": 70, "env": "staging"}, "70 staging"),
    ({"amount": 60, "env": "test"}, "60 test"),
]

OFFICIAL = ["python", "typescript"]
CASES = [(client, server, revision, "pay") for client in OFFICIAL for server in OFFICIAL for revision in (OLD, NEW)]
CASES += [
    ("fastmcp3", "fastmcp3", OLD, "pay"),
    ("fastmcp3", "fastmcp3", OLD, "pay_as_task"),
    ("fastmcp4", "fastmcp4", OLD, "pay"),
    ("fastmcp4", "fastmcp4", NEW, "pay"),
    ("fastmcp4", "fastmcp4", NEW, "pay_as_task"),
]


def command(sdk: str, role: str) -> list[str | Path]:
    tools = Path(shutil.which("mcp-server-filesystem")).parents[2]
    if sdk == "python":
        return [sys.executable, PROGRAMS / f"official_{role}.py"]
    if sdk == "typescript":
        # Node looks for packages in the folders above a script.
        return ["node", shutil.copy(PROGRAMS / f"official_{role}.mjs", tools)]
    return [tools / sdk / "bin/python", PROGRAMS / f"fastmcp_{role}.py"]


@pytest.mark.parametrize(("client", "server", "revision", "tool"), CASES)
def test_a_server_acts_on_every_granted_answer_and_on_no_other(
    client: str, server: str, revision: str, tool: str, clinic: Machine, tmp_path: Path
) -> None:
    for env in ("test", "staging"):
        scopes = ["--scope", f"tool={tool}", "--scope", f"env={env}", "--scope", "max_amount=100"]
        clinic.propose("authorize-agent", "booker", *scopes)
    paid = tmp_path / "paid"
    server_arguments = [paid] if server in OFFICIAL else [revision, paid]
    wrapper = [ALTHING, "mcp", "booker", "--map", "env", "--", *command(server, "server"), *server_arguments]
    calls = [{"tool": tool, "arguments": {"amount": 80, "env": "test"}, "answer": answer} for answer, _ in ANSWERS]

    output = subprocess.check_output(
        [*command(client, "client"), revision, *wrapper],
        env=clinic.env | {"FASTMCP_CHECK_FOR_UPDATES": "off"},
        input=json.dumps(calls),
        text=True,
        timeout=300,
    )

    outcomes = [json.loads(line) for line in output.splitlines()]
    payments = [payment for _, payment in ANSWERS if payment]
    assert paid.read_text().splitlines() == payments, outcomes
    assert [outcome == "receipt" for outcome in outcomes] == [payment is not None for _, payment in ANSWERS]
    actions = [record for record in clinic.lines("records", "find") if record["kind"] == "action"]
    recorded = [(action["context"]["amount"], action["context"]["env"]) for action in actions]
    assert [values for values in recorded if values != ("80", "test")] == [("90", "test"), ("80", "staging")]
    assert recorded.count(("80", "test")) == len(ANSWERS)
