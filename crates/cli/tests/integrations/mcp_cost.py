"""Prints the CPU time that `althing mcp` spends on one checked and recorded call. Linux only."""

import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path

from conftest import Machine
from support.program import ALTHING

CALLS = int(sys.argv[1]) if len(sys.argv) > 1 else 2_000
SERVER = """
import json, sys
for line in sys.stdin:
    request = json.loads(line)
    tools = [{"name": "pay", "inputSchema": {"properties": {"amount": {}}}}]
    result = {"tools": tools} if request["method"] == "tools/list" else {"content": []}
    print(json.dumps({"jsonrpc": "2.0", "id": request["id"], "result": result}), flush=True)
"""


def cpu_seconds(pid):
    fields = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def call(guard, number):
    params = {"name": "pay", "arguments": {"amount": 19.99}}
    request = {"jsonrpc": "2.0", "id": number, "method": "tools/call", "params": params}
    print(json.dumps(request), file=guard.stdin, flush=True)
    assert json.loads(guard.stdout.readline())["result"] == {"content": []}


with tempfile.TemporaryDirectory() as directory:
    machine = Machine(Path(directory), "clinic")
    machine.run("init", "--name", "Clinic", "--founder", "clinic")
    for agent, scope in {"unlimited": "tool=pay", "limited": "max_amount=100"}.items():
        machine.propose("authorize-agent", agent, "--scope", scope)
        command = [ALTHING, "mcp", agent, "--", sys.executable, "-c", SERVER]
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
        with subprocess.Popen(command, env=machine.env, **pipes) as guard:
            call(guard, 0)
            before = cpu_seconds(guard.pid)
            for number in range(1, CALLS + 1):
                call(guard, number)
            print(f"{agent} MCP call: {(cpu_seconds(guard.pid) - before) / CALLS * 1000:.2f} ms of CPU time")
