"""Makes the calls on standard input with the client of FastMCP 3 or 4, and prints each outcome as JSON."""

import asyncio
import importlib
import json
import os
import sys

import fastmcp
from fastmcp.client.elicitation import ElicitResult
from fastmcp.client.transports import StdioTransport

IS_VERSION_3 = fastmcp.__version__.startswith("3.")


async def outcome(client: fastmcp.Client, tool: str, arguments: dict[str, object]) -> str:
    if IS_VERSION_3 and tool == "pay_as_task":
        result = await (await client.call_tool(tool, arguments, task=True))
        return result.content[0].text
    return (await client.call_tool(tool, arguments)).content[0].text


async def main(revision: str, command: list[str]) -> None:
    async def answer(*question: object) -> ElicitResult:
        return ElicitResult(action="accept", content=call["answer"])

    options = {}
    if not IS_VERSION_3:
        # The import teaches the client to follow tasks.
        importlib.import_module("fastmcp_tasks")
        options["mode"] = "legacy" if revision == "2025-11-25" else "auto"

    transport = StdioTransport(command[0], command[1:], env=dict(os.environ), keep_alive=False)
    async with fastmcp.Client(transport, elicitation_handler=answer, timeout=120, **options) as client:
        for call in json.load(sys.stdin):
            try:
                text = await outcome(client, call["tool"], call["arguments"])
            except Exception as error:  # The two versions raise different types for a refusal.
                text = str(error)
            print(json.dumps(text))


asyncio.run(main(sys.argv[1], sys.argv[2:]))
