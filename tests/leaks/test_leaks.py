"""Plants a distinct secret in every input, and compares where each turns up with the threat model's table.

ALTHING names the program, and RECORDING_SERVICE the Rust example, which is `examples/recording_service` beside the
program by default. The Python package comes from this checkout, unless PYTHONPATH names another.
"""

import json
import os
import re
import secrets
import socket
import subprocess
import sys
import tempfile
import time
import unittest
from collections import defaultdict
from contextlib import ExitStack
from dataclasses import asdict, dataclass
from pathlib import Path

from clinic import MCP_SERVER, RUN_COMMAND, Clinic
from support import processes
from support.program import ALTHING, ROOT
from support.waiting import wait_until

PROGRAMS = Path(__file__).with_name("programs")
PYTHON = {"PYTHONPATH": os.environ.get("PYTHONPATH", str(ROOT / "crates/python")), "PYTHONDONTWRITEBYTECODE": "1"}
RECORDING_SERVICE = os.environ.get("RECORDING_SERVICE", ALTHING.parent / "examples/recording_service")

# The rows of the table.
NAME = "a person's name"
PROMPT = "a prompt, a tool's arguments, or a log's other text"
FORGOTTEN = "the output and unnamed context of a forgotten person's call"
REMEMBERED = "the same of another person's call"
IMPERSONAL = "the same of a call without a person"
TOOL_RESULT = "an MCP tool's result"
REFUSED = "the unnamed context of a refused request"
REFUSED_NAMED = "its context that a grant names"
TOKEN = "a token"
PASSWORD = "a password in `ALTHING_URL`"
CITED = "a credential in a cited link"
OWNER = "an owner's mail address in an inventory"
WEBHOOK = "a webhook's URL"


def table() -> dict[str, set[str]]:
    page = (ROOT / "docs/reference/threat-model.md").read_text()
    section = page.partition("\n## What is stored where\n")[2].partition("\n## ")[0]
    rows = re.findall(r"(?m)^\| (.+) \| (.+) \|$", section)[2:]
    return {secret: set(places.split("; ")) - {"nowhere"} for secret, places in rows}


def tool_call(number: int, name: str, arguments: dict[str, str]) -> str:
    params = {"name": name, "arguments": arguments}
    return json.dumps({"jsonrpc": "2.0", "id": number, "method": "tools/call", "params": params}) + "\n"


@dataclass(frozen=True)
class Call:
    prompt: str
    output: str
    ward: str
    person: str | None


class Leaks(unittest.TestCase):
    def setUp(self) -> None:
        cleanup = self.enterContext(ExitStack())
        self.clinic = Clinic(Path(cleanup.enter_context(tempfile.TemporaryDirectory())), cleanup)
        self.planted: dict[str, dict[str, str]] = defaultdict(dict)
        """For each row of the table, its secrets and their entrances."""
        self.to_forget: list[str] = []
        self.calls_made = 0

    def plant(self, row: str, entrance: str) -> str:
        secret = f"x{secrets.token_hex(8)}"
        self.planted[row][secret] = entrance
        return secret

    def calls(self, entrance: str) -> list[Call]:
        """Three calls: of a person who will be forgotten, of another person, and of nobody."""
        calls = []
        for row in FORGOTTEN, REMEMBERED, IMPERSONAL:
            person = None if row == IMPERSONAL else self.plant(NAME, entrance)
            if person and row == FORGOTTEN:
                self.to_forget.append(person)
            output = self.plant(row, f"{entrance}: output")
            calls.append(Call(self.plant(PROMPT, entrance), output, self.plant(row, f"{entrance}: context"), person))
        self.calls_made += len(calls)
        return calls

    def row(self, call: Call, entrance: str) -> str:
        headers = {"Authorization": f"Bearer {self.plant(PROMPT, f'{entrance}: header')}"}
        messages = [{"role": "user", "content": call.prompt}]
        row = {"model": "triage", "user": call.person, "messages": messages, "headers": headers, "output": call.output}
        return json.dumps(row) + "\n"

    def refused(self, entrance: str) -> dict[str, str]:
        return {"to": self.plant(REFUSED, entrance), "tool": self.plant(REFUSED_NAMED, entrance)}

    def import_logs(self) -> None:
        for call in self.calls("a file"):
            log = self.new_log()
            log.write_text(self.row(call, "a file"))
            self.clinic.run("record", "prediction", log, f"--context=ward={call.ward}")
        for call in self.calls("a pipe"):
            self.clinic.run("record", "prediction", f"--context=ward={call.ward}", stdin=self.row(call, "a pipe"))

    def new_log(self) -> Path:
        return self.clinic.home / f"{secrets.token_hex(4)}.jsonl"

    def follow_log(self) -> None:
        """A follower's arguments stay in the process list, so its context comes from the rows."""
        log = self.new_log()
        with log.open("w") as rows:
            for call in self.calls("--follow"):
                print(json.dumps(json.loads(self.row(call, "--follow")) | {"ward": call.ward}), file=rows)
        self.clinic.start("record", "prediction", "--follow", log, "--context-field=ward=ward", env=self.clinic.env)

    def post_rows(self) -> None:
        for call in self.calls("HTTP"):
            target = f"/v1/records/prediction?subject=triage&context=ward={call.ward}"
            self.clinic.post(target, self.row(call, "HTTP"), "application/x-ndjson")
        context = "".join(f"&context={key}={value}" for key, value in self.refused("the gate").items())
        self.assertEqual(self.clinic.request(f"/v1/gate?kind=agent&subject=booker{context}")[0], 403)

    def post_spans(self) -> None:
        for call in self.calls("OTLP"):
            attributes = {
                "gen_ai.operation.name": "chat",
                "gen_ai.request.model": "triage",
                "gen_ai.input.messages": call.prompt,
                "gen_ai.output.messages": call.output,
                "user.id": call.person,
            }
            listed = [{"key": key, "value": {"stringValue": text}} for key, text in attributes.items() if text]
            span = {
                "traceId": secrets.token_hex(16),
                "spanId": secrets.token_hex(8),
                "name": "chat",
                "startTimeUnixNano": str(time.time_ns()),
                "endTimeUnixNano": str(time.time_ns()),
                "attributes": listed,
            }
            body = json.dumps({"resourceSpans": [{"scopeSpans": [{"spans": [span]}]}]})
            self.clinic.post(f"/v1/traces?context=ward={call.ward}", body, "application/json")

    def call_from_python(self) -> None:
        keys = "person", "user_id"
        calls = [asdict(call) | {"key": key} for key in keys for call in self.calls(f"Python's {key}=")]
        given = json.dumps({"calls": calls, "refused": self.refused("Python")})
        env = self.clinic.client_env | PYTHON
        processes.output(self.clinic.execute(sys.executable, PROGRAMS / "service.py", env=env, stdin=given))

    def call_from_rust(self) -> None:
        calls = self.calls("Rust")
        lines = [f"add {call.prompt} {call.output} {call.ward} {call.person or ''}".strip() for call in calls]
        places = [self.clinic.installation / name for name in ("ledger", "state", "keys")]
        stdin = "\n".join([*lines, "write"])
        result = self.clinic.execute(RECORDING_SERVICE, *places, "urn:model:triage", env=self.clinic.env, stdin=stdin)
        self.assertIn('"written":3', processes.output(result))

    def call_tools(self) -> None:
        environment = self.clinic.home / "mcp-environment"
        server = [sys.executable, PROGRAMS / "tool_server.py", environment]
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        wrapper = self.clinic.start("mcp", "booker", "--map=to", "--", *server, env=self.clinic.client_env, **pipes)
        assert wrapper.stdin and wrapper.stdout

        refused = self.refused("MCP")
        allowed = {"note": self.plant(PROMPT, "MCP"), "reply": self.plant(TOOL_RESULT, "MCP")}
        for number, (name, arguments) in enumerate([("book", allowed), (refused["tool"], {"to": refused["to"]})]):
            wrapper.stdin.write(tool_call(number, name, arguments))
            wrapper.stdin.flush()
            self.assertEqual(allowed["reply"] in wrapper.stdout.readline(), name == "book")
        self.calls_made += 1

        self.clinic.list_processes()
        wrapper.stdin.close()
        wrapper.wait()
        self.clinic.seen[MCP_SERVER].append(environment.read_text())

    def run_commands(self) -> None:
        env = self.clinic.client_env
        processes.output(self.clinic.execute(ALTHING, "run", "triage", "--", "env", env=env, place=RUN_COMMAND))
        context = [f"--context={key}={value}" for key, value in self.refused("`althing run`").items()]
        command = [ALTHING, "run", "booker", "--kind=agent", *context, "--", "true"]
        # The denial's message repeats to the caller what it has asked.
        processes.output(processes.attempt(*command, env=env), 3)

    def fail_with_passwords(self) -> None:
        python = "import althing_ledger as althing; althing.audited('triage', on_failure='raise')(int)()"
        commands = {
            "`althing check`": [ALTHING, "check", "triage"],
            "`althing run`": [ALTHING, "run", "triage", "--", "true"],
            "`althing mcp`": [ALTHING, "mcp", "booker", "--", "cat"],
            "Python": [sys.executable, "-c", python],
        }
        # A port that is bound, but not listened on, refuses connections.
        with socket.socket() as closed:
            closed.bind(("127.0.0.1", 0))
            for entrance, command in commands.items():
                url = f"http://ada:{self.plant(PASSWORD, entrance)}@127.0.0.1:{closed.getsockname()[1]}"
                env = self.clinic.client_env | PYTHON | {"ALTHING_URL": url}
                result = self.clinic.execute(*command, env=env, stdin=tool_call(1, "book", {}))
                self.assertTrue(result.stdout or result.stderr, entrance)

    def propose(self) -> None:
        (self.clinic.home / "eval.txt").write_text("0.97")
        for link in "https://ada:{}@ci.example/eval", "https://s3.example/eval?X-Amz-Signature={}":
            cited = "eval.txt=" + link.format(self.plant(CITED, link))
            command = ALTHING, "propose", "authorize-model", "cited", "--title=Cited", "--cite", cited
            self.clinic.execute(*command, env=self.clinic.env)
        host = self.plant(OWNER, "an inventory")
        (self.clinic.home / "inventory.csv").write_text(f"Name,Owner\nPlanner,dora@{host}.example\n")
        self.clinic.run("inventory", "import", "inventory.csv")

    def has_recorded_everything(self) -> bool:
        records = self.clinic.records()
        calls = [record for record in records if "judgement" in record]
        events = [json.loads(record["output"]) for record in records if "event" in record.get("marks", [])]
        denials = sum(event.get("count", 1) for event in events if event["event"] == "denied")
        return len(calls) == self.calls_made and denials == len(self.planted[REFUSED])

    def test_each_secret_is_readable_exactly_where_the_threat_model_says(self) -> None:
        self.planted[TOKEN][self.clinic.token] = "every client"
        self.clinic.serve(self.plant(WEBHOOK, "`althing serve`"))
        self.import_logs()
        self.follow_log()
        self.post_rows()
        self.post_spans()
        self.call_from_python()
        self.call_tools()
        self.run_commands()
        self.fail_with_passwords()
        self.propose()
        wait_until(self.has_recorded_everything, "a record of each call and denial")
        # This comes last, so that the example's library can't affect how another build records the rest.
        self.call_from_rust()

        self.clinic.make_receipts()
        for person in self.to_forget:
            self.clinic.run("records", "forget", person)
        self.clinic.collect()

        expected = table()
        self.assertEqual(set(expected), set(self.planted))
        texts = {place: "\n".join(parts) for place, parts in self.clinic.seen.items()}
        for row, planted in self.planted.items():
            with self.subTest(row):
                differences = []
                for secret, entrance in planted.items():
                    found = {place for place, text in texts.items() if secret in text}
                    differences += [f"{entrance}: readable in {place}" for place in sorted(found - expected[row])]
                    differences += [f"{entrance}: not in {place}" for place in sorted(expected[row] - found)]
                if differences:
                    self.fail("\n".join(["the table is wrong:", *differences]))
