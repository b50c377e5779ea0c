"""The official MCP clients and servers, all unmodified."""

import asyncio
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any, Literal

import pytest
from mcp import Client, MCPError, StdioServerParameters
from mcp.client.extension import ClientExtension, ResultClaim
from mcp.types import CallToolResult, Request, Result
from support.program import ALTHING
from support.waiting import wait_until

HERE = Path(__file__).parent

# The arguments of `pay`, and a part of the answer.
PAYMENTS = [
    ({"order": {"total": 50}}, "receipt"),
    ({"order": {"total": 5000}}, "5000"),
    ({"order": {}}, "State the argument order.total"),
    ({"order": '{"total": 5000}'}, "not in a string"),
    ({"order": {"total": 1, "Total": 5000}}, "occurs twice"),
    ({"order": {"total": 1}, "note": "a" * (33 << 20)}, "larger than 32 MiB"),
    ({"order": {"total": 99.5}}, "receipt"),
]


def test_the_filesystem_server_does_only_what_is_granted(clinic, tmp_path):
    folder = tmp_path / "files"
    folder.mkdir()
    notes, other = folder / "notes.txt", folder / "other.txt"
    clinic.propose("authorize-agent", "scribe", "--scope", "tool=write_file", "--scope", f"path={notes}")
    arguments = ["mcp", "scribe", "--map", "path", "--", "mcp-server-filesystem", str(folder)]

    async def session():
        async with Client(StdioServerParameters(command=str(ALTHING), args=arguments, env=clinic.env)) as client:

            async def denial(tool, path, content):
                result = await client.call_tool(tool, {"path": str(path), "content": content})
                return result.content[0].text if result.is_error else None

            assert "write_file" in [tool.name for tool in (await client.list_tools()).tools]
            assert await denial("write_file", notes, "first") is None
            assert "needs path=" in await denial("write_file", other, "second")
            assert "needs tool=" in await denial("read_text_file", notes, "")
            clinic.propose("emergency-freeze", "scribe")
            assert "frozen" in await denial("write_file", notes, "third")

    asyncio.run(session())
    assert notes.read_text() == "first" and not other.exists()
    (action,) = [record for record in clinic.lines("records", "find") if record["kind"] == "action"]
    assert (action["tool"], action["judgement"]["reason"]) == ("write_file", "granted")


class Task(Result):
    result_type: Literal["task"]
    task_id: str


class TaskState(Result):
    status: str
    result: dict[str, Any] | None = None


class Tasks(ClientExtension):
    """The Python SDK leaves tasks to an extension. This one polls, after calling `on_created`."""

    identifier = "io.modelcontextprotocol/tasks"

    def __init__(self, on_created):
        self.on_created = on_created

    def claims(self):
        return [ResultClaim(result_type="task", model=Task, resolve=self.poll)]

    async def poll(self, task, context):
        self.on_created()
        request = Request[dict[str, Any], str](method="tasks/get", params={"taskId": task.task_id})
        while (state := await context.session.send_request(request, TaskState)).status == "working":
            pass
        return CallToolResult.model_validate(state.result)


def python_client(command, env, calls, on_created=lambda: None):
    async def text(client, arguments):
        try:
            return (await client.call_tool("pay", arguments)).content[0].text
        except MCPError as error:
            return str(error)

    async def session():
        server = StdioServerParameters(command=command[0], args=command[1:], env=env)
        async with Client(server, extensions=[Tasks(on_created)], read_timeout_seconds=120) as client:
            return [await text(client, arguments) for arguments in calls]

    return asyncio.run(session())


def typescript_client(command, env, calls):
    # Node looks for packages in the folders above a script.
    script = shutil.copy(HERE / "pay.mjs", Path(shutil.which("mcp-server-filesystem")).parents[2])
    options = {"env": env, "input": json.dumps(calls), "text": True, "timeout": 300}
    output = subprocess.check_output(["node", script, *command], **options)
    return [json.loads(line) for line in output.splitlines()]


@pytest.fixture
def payments(clinic, tmp_path):
    clinic.propose("authorize-agent", "booker", "--scope", "tool=pay", "--scope", "max_amount=100")
    server = [sys.executable, str(HERE / "payments.py"), str(tmp_path / "paid")]
    return [str(ALTHING), "mcp", "booker", "--map", "amount=order.total", "--", *server]


@pytest.mark.parametrize("client", [python_client, typescript_client])
def test_a_task_pays_only_within_the_limit_and_is_recorded_once(client, payments, clinic, tmp_path):
    answers = client(payments, clinic.env, [arguments for arguments, _ in PAYMENTS])
    for answer, (_, expected) in zip(answers, PAYMENTS, strict=True):
        assert expected in answer
    assert (tmp_path / "paid").read_text().split() == ["50.0", "99.5"]
    actions = [record for record in clinic.lines("records", "find") if record["kind"] == "action"]
    assert [action["context"]["amount"] for action in actions] == ["50", "99.5"]


def test_a_revoked_agent_does_not_get_the_result_of_its_task(payments, clinic):
    (answer,) = python_client(payments, clinic.env, [PAYMENTS[0][0]], lambda: clinic.propose("revoke-agent", "booker"))
    assert "ended its grant" in answer


class AbandonedTasks(Tasks):
    async def poll(self, task, context):
        return CallToolResult(content=[])


@pytest.mark.parametrize("job", ["task", "call", "timeout"])
def test_a_stop_is_confirmed_only_after_the_job_has_ended(job, clinic, tmp_path):
    clinic.propose("authorize-agent", "booker")
    events = tmp_path / "events"
    events.touch()
    arguments = ["mcp", "booker", "--", sys.executable, str(HERE / "endless.py"), str(events)]

    def has_stopped():
        return clinic.run("status")["confirmations"][0]["members"][0]["outcome"] == "stopped"

    async def session():
        server = StdioServerParameters(command=str(ALTHING), args=arguments, env=clinic.env)
        async with Client(server, extensions=[AbandonedTasks(None)], read_timeout_seconds=120) as client:
            call = asyncio.create_task(client.call_tool("task" if job == "task" else "call", {}))
            await asyncio.to_thread(wait_until, lambda: "started" in events.read_text())
            if job == "timeout":  # The SDK sends the same notification when it gives up.
                call.cancel()
                await asyncio.to_thread(wait_until, lambda: "cancelled" in events.read_text())
            clinic.propose("revoke-agent", "booker")
            await asyncio.to_thread(wait_until, has_stopped)
            # No reply shows that cancelled work has ended. The server is asked to exit, which needs no signal.
            assert events.read_text().split() == ["started", "cancelled", "exited"]
            (answer,) = await asyncio.gather(call, return_exceptions=True)
            if job == "call":
                assert answer.is_error and "ended its grant" in answer.content[0].text

    asyncio.run(session())


@pytest.mark.parametrize("is_cancelled_by_client", [False, True])
def test_a_stop_is_not_confirmed_while_a_fastmcp_tool_works_on_a_thread(is_cancelled_by_client, clinic, tmp_path):
    clinic.propose("authorize-agent", "booker")
    pid = tmp_path / "pid"
    pid.touch()
    python = Path(shutil.which("mcp-server-filesystem")).parents[2] / "fastmcp3/bin/python"
    arguments = ["mcp", "booker", "--", str(python), str(HERE / "threaded.py"), str(pid)]

    def is_confirmed():
        outcome = clinic.run("status")["confirmations"][0]["members"][0]["outcome"]
        return outcome in ("stopped", "nothing-running")

    async def session():
        env = clinic.env | {"FASTMCP_CHECK_FOR_UPDATES": "off"}
        server = StdioServerParameters(command=str(ALTHING), args=arguments, env=env)
        async with Client(server, read_timeout_seconds=120) as client:
            call = asyncio.create_task(client.call_tool("work", {}))
            await asyncio.to_thread(wait_until, pid.read_text)
            if is_cancelled_by_client:
                call.cancel()
                await asyncio.gather(call, return_exceptions=True)
                await client.list_tools()
            clinic.propose("revoke-agent", "booker")
            await asyncio.to_thread(wait_until, is_confirmed)
            with pytest.raises(ProcessLookupError):
                os.kill(int(pid.read_text()), 0)
            await asyncio.gather(call, return_exceptions=True)

    asyncio.run(session())
