"""An MCP server with one tool, `work`."""

import json
import sys

RESULTS = {
    "tools/list": {"tools": [{"name": "work", "inputSchema": {"type": "object", "properties": {}}}]},
    "tools/call": {"content": [], "structuredContent": {"worked": True}},
}

for line in sys.stdin:
    request = json.loads(line)
    if "id" in request:
        result = RESULTS.get(request.get("method"), {})
        print(json.dumps({"jsonrpc": "2.0", "id": request["id"], "result": result}), flush=True)
