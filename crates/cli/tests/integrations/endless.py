"""An MCP server on the official SDK whose tools never finish by themselves. It notes what happens in a file."""

import asyncio
import sys

from mcp.server.extension import Extension, MethodBinding
from mcp.server.mcpserver import MCPServer
from mcp.types import RequestParams


class TaskParams(RequestParams):
    task_id: str


def note(event):
    with open(sys.argv[1], "a") as file:
        print(event, file=file)


class Tasks(Extension):
    identifier = "io.modelcontextprotocol/tasks"
    status = "working"

    def methods(self):
        handlers = {"tasks/get": self.get, "tasks/cancel": self.cancel}
        return [MethodBinding(method, TaskParams, handler) for method, handler in handlers.items()]

    async def intercept_tool_call(self, params, ctx, call_next):
        if params.name != "task":
            return await call_next(ctx)
        note("started")
        return await self.get(ctx, None) | {"resultType": "task"}

    async def get(self, ctx, params):
        times = dict.fromkeys(("createdAt", "lastUpdatedAt"), "2026-01-01T00:00:00Z")
        return {"taskId": "only", "status": self.status, "ttlMs": None, **times}

    async def cancel(self, ctx, params):
        self.status = "cancelled"
        note("cancelled")
        return {}


server = MCPServer("endless", extensions=[Tasks()])


@server.tool(structured_output=False)
async def call() -> str:
    note("started")
    try:
        await asyncio.Event().wait()
    finally:
        note("cancelled")


server.run()
note("exited")
