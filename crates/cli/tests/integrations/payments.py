"""An MCP server on the official SDK whose one tool runs as a task. It appends each payment to a file."""

import sys

from mcp.server.extension import Extension, MethodBinding
from mcp.server.mcpserver import MCPServer
from mcp.types import RequestParams
from pydantic import BaseModel

POLLS = 10


class TaskParams(RequestParams):
    task_id: str


class Order(BaseModel):
    total: float = 5000


class Tasks(Extension):
    identifier = "io.modelcontextprotocol/tasks"

    def __init__(self):
        self.polls = {}

    def methods(self):
        return [MethodBinding("tasks/get", TaskParams, self.get)]

    def task(self, name, status):
        times = dict.fromkeys(("createdAt", "lastUpdatedAt"), "2026-01-01T00:00:00Z")
        return {"taskId": name, "status": status, "ttlMs": None, "pollIntervalMs": 1, **times}

    async def intercept_tool_call(self, params, ctx, call_next):
        await call_next(ctx)
        name = f"task-{len(self.polls)}"
        self.polls[name] = 0
        return self.task(name, "working") | {"resultType": "task"}

    async def get(self, ctx, params):
        self.polls[params.task_id] += 1
        if self.polls[params.task_id] < POLLS:
            return self.task(params.task_id, "working")
        receipt = {"resultType": "complete", "content": [{"type": "text", "text": "receipt"}]}
        return self.task(params.task_id, "completed") | {"result": receipt}


server = MCPServer("payments", extensions=[Tasks()])


@server.tool(structured_output=False)
def pay(order: Order) -> str:
    with open(sys.argv[1], "a") as file:
        print(order.total, file=file)
    return "receipt"


server.run()
