"""A reverse proxy that watches the polls of a member's server, and can turn the exchanges away."""

import threading
from contextlib import suppress
from http.client import HTTPConnection, HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from support.waiting import TIMEOUT_SECONDS


class PeerProxy(ThreadingHTTPServer):
    def __init__(self, upstream_port: int) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.upstream_port = upstream_port
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.refuses_exchanges = False
        self.paths_with_statements: list[str] = []
        self.open_paths: list[str] = []

    def __enter__(self) -> "PeerProxy":
        threading.Thread(target=self.serve_forever).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()

    def is_polled_by(self, member: str) -> bool:
        return _has_poll_of(member, self.open_paths)

    def has_carried_statements_to(self, member: str) -> bool:
        return _has_poll_of(member, self.paths_with_statements)


def _has_poll_of(member: str, paths: list[str]) -> bool:
    return any(path.startswith(f"/v1/peers/news?member={member}") for path in list(paths))


class _Handler(BaseHTTPRequestHandler):
    server: PeerProxy

    def forward(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.server.refuses_exchanges and self.path == "/v1/peers/exchange":
            self.send_error(503)
            return

        self.server.open_paths.append(self.path)
        # Either side may have exited.
        with suppress(OSError, HTTPException):
            self._pass_on(body)
        self.server.open_paths.remove(self.path)

    def _pass_on(self, body: bytes) -> None:
        connection = HTTPConnection("127.0.0.1", self.server.upstream_port, timeout=TIMEOUT_SECONDS)
        connection.request(self.command, self.path, body, dict(self.headers))
        response = connection.getresponse()
        answer = response.read()
        if b'"statements"' in answer:
            self.server.paths_with_statements.append(self.path)

        self.send_response_only(response.status)
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)

    do_GET = do_POST = forward
