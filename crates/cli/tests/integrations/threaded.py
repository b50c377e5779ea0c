"""A FastMCP server whose tool runs on a thread, which no cancellation ends. It writes its process id to a file."""

import os
import sys
import threading
from pathlib import Path

from fastmcp import FastMCP

server = FastMCP("threaded")


@server.tool
def work() -> None:
    Path(sys.argv[1]).write_text(str(os.getpid()))
    threading.Event().wait()


server.run(show_banner=False)
