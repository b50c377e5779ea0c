"""An MCP server that asks Althing before its tool runs."""

import asyncio
import functools
import inspect
import json
import os
from collections.abc import Callable
from typing import Any
from urllib.parse import urlencode
from urllib.request import Request, urlopen

from mcp.server import MCPServer
from mcp.server.mcpserver.exceptions import ToolError

ALTHING = os.environ.get("ALTHING_URL", "http://127.0.0.1:8460")
TOKEN = os.environ.get("ALTHING_TOKEN", "")
# Over stdio a server has one client, which is known at start-up. Over HTTP, take it from the client's token.
AGENT = "did:example:pharmacist"


def check(tool: str) -> None:
    """Raises an error that the agent can read, unless the group allows the tool."""
    question = urlencode({"kind": "agent", "subject": AGENT, "context": f"tool={tool}"})
    check_request = Request(f"{ALTHING}/v1/check?{question}", headers={"Authorization": f"Bearer {TOKEN}"})
    try:
        with urlopen(check_request, timeout=5) as response:
            answer = json.load(response)
    except OSError as error:
        raise ToolError(f"Nothing was done, because Althing could not be asked: {error}") from error
    if answer["allowed"] is not True:
        raise ToolError(answer["sentence"])


def if_the_group_allows(tool: Callable[..., Any]) -> Callable[..., Any]:
    """Asks Althing before every call of the tool, and fails closed."""

    @functools.wraps(tool)
    def checked(*args: object, **kwargs: object) -> Any:
        check(tool.__name__)
        return tool(*args, **kwargs)

    @functools.wraps(tool)
    async def checked_async(*args: object, **kwargs: object) -> Any:
        await asyncio.to_thread(check, tool.__name__)
        return await tool(*args, **kwargs)

    return checked_async if inspect.iscoroutinefunction(tool) else checked


server = MCPServer("Pharmacy", log_level="WARNING")


@server.tool()
@if_the_group_allows
def refill(patient: str) -> str:
    """Refill a patient's prescription."""
    return f"Refilled for {patient}."


@server.tool()
@if_the_group_allows
async def refill_by_mail(patient: str) -> str:
    """Refill a patient's prescription and mail it."""
    return f"Refilled for {patient}. It is in the mail."


if __name__ == "__main__":
    server.run()
