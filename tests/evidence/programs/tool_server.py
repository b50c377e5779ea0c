"""An MCP server whose tools take as long as the call says: `tool_server.py DIRECTORY`.

A result may be withheld, so it notes each call's start and end in a file of that directory.
"""

import json
import sys
import time
from pathlib import Path


def work(call: str, milliseconds: int) -> None:
    with Path(sys.argv[1], call).open("a", buffering=1) as notes:
        notes.write(f"{time.monotonic()}\n")
        time.sleep(milliseconds / 1000)
        notes.write(f"{time.monotonic()}\n")


for line in sys.stdin:
    request = json.loads(line)
    if "id" not in request:
        continue
    result: dict[str, list[object]] = {"tools": []}
    if request.get("method") == "tools/call":
        work(**request["params"]["arguments"])
        result = {"content": []}
    print(json.dumps({"jsonrpc": "2.0", "id": request["id"], "result": result}), flush=True)
