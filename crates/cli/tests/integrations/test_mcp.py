"""The official MCP client and filesystem server, both unmodified."""

import asyncio

from conftest import ALTHING
from mcp import Client, StdioServerParameters


def test_the_filesystem_server_does_only_what_is_granted(clinic, tmp_path):
    folder = tmp_path / "files"
    folder.mkdir()
    notes, other = folder / "notes.txt", folder / "other.txt"
    clinic.propose("authorize-agent", "scribe", "--scope", "tool=write_file", "--scope", f"path={notes}")
    arguments = ["mcp", "scribe", "--map", "path", "--", "mcp-server-filesystem", str(folder)]

    async def session():
        async with Client(StdioServerParameters(command=ALTHING, args=arguments, env=clinic.env)) as client:

            async def denial(tool, path, content):
                result = await client.call_tool(tool, {"path": str(path), "content": content})
                return result.content[0].text if result.is_error else None

            assert "write_file" in [tool.name for tool in (await client.list_tools()).tools]
            assert await denial("write_file", notes, "first") is None
            assert "Expected path" in await denial("write_file", other, "second")
            assert "Expected tool" in await denial("read_text_file", notes, "")
            clinic.propose("emergency-freeze", "scribe")
            assert "frozen" in await denial("write_file", notes, "third")

    asyncio.run(session())
    assert notes.read_text() == "first" and not other.exists()
    (action,) = [record for record in clinic.run("records", "find") if record["kind"] == "action"]
    assert (action["tool"], action["judgement"]["reason"]) == ("write_file", "granted")
