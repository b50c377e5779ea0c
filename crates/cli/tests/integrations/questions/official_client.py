"""Makes the calls on standard input with the official Python client, and prints each outcome as JSON."""

import asyncio
import json
import os
import sys

from mcp import Client, MCPError, StdioServerParameters
from mcp.types import ElicitResult


async def main(revision: str, command: list[str]) -> None:
    async def answer(context: object, question: object) -> ElicitResult:
        return ElicitResult(action="accept", content=call["answer"])

    server = StdioServerParameters(command=command[0], args=command[1:], env=dict(os.environ))
    mode = "legacy" if revision == "2025-11-25" else revision
    async with Client(server, mode=mode, elicitation_callback=answer, read_timeout_seconds=120) as client:
        for call in json.load(sys.stdin):
            try:
                text = (await client.call_tool(call["tool"], call["arguments"])).content[0].text
            except MCPError as error:
                text = str(error)
            print(json.dumps(text))


asyncio.run(main(sys.argv[1], sys.argv[2:]))
