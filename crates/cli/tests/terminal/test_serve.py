"""What `althing serve` shows on a real terminal."""

import json
import re
import tempfile
import unittest
from urllib.request import HTTPCookieProcessor, ProxyHandler, build_opener

from support.program import Runner
from support.terminal import typed


class Serve(unittest.TestCase):
    def setUp(self) -> None:
        home = self.enterContext(tempfile.TemporaryDirectory())
        self.runner = Runner(env={"HOME": home, "NO_COLOR": "1"}, cwd=home)
        self.runner.run("key", "new", "ada")
        self.runner.run("init", "--name", "Test", "--founder", "ada")

    def serve(self, *options: str, until: str = "Ctrl-C") -> str:
        terminal = self.enterContext(typed(self.runner, "serve", "--listen", "127.0.0.1:0", "--log", "off", *options))
        return terminal.read_until(until)

    def test_its_link_logs_a_browser_in(self) -> None:
        [(url, token)] = re.findall(r"(http://\S+)/login#token=(\S+)", self.serve())
        browser = build_opener(ProxyHandler({}), HTTPCookieProcessor())
        browser.open(f"{url}/login", f"token={token}".encode()).close()
        with browser.open(f"{url}/v1/status") as response:
            self.assertEqual(json.load(response)["schema"], "althing.status/1")

    def test_the_link_has_the_public_address(self) -> None:
        self.assertIn(" https://board.example/a/login#token=", self.serve("--url", "https://board.example/a"))

    def test_there_is_no_token_in_json_or_with_open_access(self) -> None:
        self.assertNotIn("althing_", self.serve("--json", until="}"))
        self.assertNotIn("althing_", self.serve("--access", "open"))
