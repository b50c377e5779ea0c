"""An MCP server that notes its environment: `tool_server.py FILE`. Its tool returns what the call asks for."""

import json
import os
import sys
from pathlib import Path

Path(sys.argv[1]).write_text(json.dumps(dict(os.environ)))
for line in sys.stdin:
    request = json.loads(line)
    if "id" not in request:
        continue
    result: dict[str, list[object]] = {"tools": []}
    if request["method"] == "tools/call":
        result = {"content": [{"type": "text", "text": request["params"]["arguments"]["reply"]}]}
    print(json.dumps({"jsonrpc": "2.0", "id": request["id"], "result": result}), flush=True)
