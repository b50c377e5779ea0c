"""One HTTP request, over a kept connection if there is one."""

import json
import ssl
import time
from contextlib import ExitStack
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from typing import Any, NamedTuple

from . import _idle
from ._interruptions import ignoring, reraise_if_callers, socket_timeout
from ._resolver import connect

TIMEOUT = 2.0
"""The longest wait for the server, in seconds."""

KEPT_TIMEOUT = 0.5
"""The seconds after which a check gives up on a kept connection, and tries a new one."""

RECONNECT_SECONDS = 60
"""How long connections are reused, so that a busy process notices when the server's name moves to another address."""


class Request(NamedTuple):
    method: str
    path: str
    body: str | None
    headers: dict[str, str]
    token: str
    """The one in the headers."""
    may_connect: bool


class NoKeptConnection(Exception):
    """A request that may not connect found no connection that works."""


class Response(NamedTuple):
    status: int
    reason: str
    document: dict[str, Any] | None
    """`None` if the body is broken, or is not a JSON object."""


def exchange(host: str, context: ssl.SSLContext | None, request: Request) -> Response:
    """Sends a request to a host and port, with TLS if there is a context."""
    # A connection does not outlive the authorities that it was verified against. One that was opened without the
    # owner's token may lead to a stranger.
    destination = host, context, request.token, time.monotonic() // RECONNECT_SECONDS
    if (kept := _idle.take(destination)) and (response := _try_kept(kept, destination, request)):
        return response
    if not request.may_connect:
        raise NoKeptConnection
    if context:
        return _send(HTTPSConnection(host, context=context), destination, request, TIMEOUT)
    return _send(HTTPConnection(host), destination, request, TIMEOUT)


def _try_kept(connection: HTTPConnection, destination: object, request: Request) -> Response | None:
    """Returns `None` if the request has to be repeated.

    A kept connection may have died while the server is up, so only a new one can show that there is no answer. If the
    server did get a record the first time, it recognizes the repeat.
    """
    is_check = "/v1/check?" in request.path
    try:
        response = _send(connection, destination, request, KEPT_TIMEOUT if is_check else TIMEOUT)
    except (OSError, HTTPException) as error:
        reraise_if_callers(error)
        _idle.close_all()
        if isinstance(error, TimeoutError) and not is_check:  # The server may still be storing it.
            raise
        return None

    is_cut_short = response.status == 200 and response.document is None
    if is_cut_short or response.status == 408:  # Some proxies send that status as they close an idle connection.
        return None
    return response


def _send(connection: HTTPConnection, destination: object, request: Request, timeout: float) -> Response:
    with ExitStack() as cleanup:
        cleanup.callback(connection.close)
        # The standard library has no public way to give a connection its addresses and still verify the name.
        connection._create_connection = connect  # type: ignore[attr-defined]
        connection.timeout = timeout
        if connection.sock:
            connection.sock.settimeout(timeout)

        with socket_timeout(timeout):
            connection.request(request.method, request.path, request.body, request.headers)
            response = connection.getresponse()
        document = None
        # A 401 counts even if its body is broken.
        with ignoring(OSError, HTTPException, ValueError), socket_timeout(timeout):
            document = json.loads(response.read())
        if not isinstance(document, dict):
            return Response(response.status, response.reason, None)

        if response.status in (200, 403):  # The gate's denials are as ordinary as its yes.
            cleanup.pop_all()
            _idle.keep(destination, connection)
        return Response(response.status, response.reason, document)
