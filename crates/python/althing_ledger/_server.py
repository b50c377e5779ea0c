"""The server of the ledger, `althing serve`."""

import os
import ssl
import time
from contextlib import suppress
from datetime import datetime, timedelta, timezone
from functools import lru_cache
from hashlib import sha256
from http.client import HTTPException, InvalidURL
from pathlib import Path
from typing import Any
from urllib.parse import SplitResult, quote, urlsplit

from . import _inheritance, _owner, _settings
from ._interruptions import reraise_if_callers
from ._private import NotStarted, PrivateServer
from ._settings import state_root
from ._tls import tls_context
from ._transport import NoKeptConnection, Request, exchange

LEASES = "/v1/leases"

TIME_FORMAT = "%Y-%m-%dT%H:%M:%S.%fZ"

_timed_out_at: dict[str, float] = {}
"""When a request last timed out, for the addresses that have not answered since."""

_private: PrivateServer | None = None

_owners: dict[tuple[str, str], tuple[SplitResult, str]] = {}
"""Where the owner's token was last sent, and that token, by state directory and address."""


class NotAllowed(PermissionError):
    """The call was denied: nothing ran, or a running stream was cut."""


class Unreachable(NotAllowed):
    """The server gave no decision, which counts as a denial."""


class Undecided(Unreachable):
    """The server is up, but can't decide for now. It may know that it has missed a revocation."""


class Rejected(Unreachable):
    """No decision, and waiting would bring none."""


class TokenRejected(Rejected):
    """The token is missing, unknown or of the wrong scope."""


class Spooled(Unreachable):
    """The server did not take a record, which now waits on disk."""


def _private_server(ledger: Path, options: list[str]) -> PrivateServer:
    return PrivateServer(ledger, state_root(), ledger_state("private-v2", ledger), options)


def select_ledger(ledger: Path | None, server_options: list[str]) -> None:
    """Switches to a private server on the directory, or with `None` to `ALTHING_URL`. Later children do the same."""
    global _private
    previous = _private
    if ledger is None:
        _private = None
    else:
        chosen = _private_server(ledger, server_options)
        try:
            chosen.join()
        except OSError as error:
            raise Rejected(f"set ALTHING_STATE to a writable directory: {error}") from error
        _private = chosen
    _inheritance.pass_on(ledger, server_options)
    if previous:
        previous.leave()
    _location()


def inherit_ledger() -> None:
    """Selects the directory that the parent process chose, if any. Its server is joined only at the first call."""
    global _private
    if inherited := _inheritance.inherited():
        ledger, server_options = inherited
        _private = _private_server(ledger, server_options)


def leave_private_server() -> None:
    """Keeps the directory selected, because an exit handler may still make a call."""
    if _private:
        _private.leave()


def timestamp(seconds_ago: float = 0) -> str:
    return (datetime.now(timezone.utc) - timedelta(seconds=seconds_ago)).strftime(TIME_FORMAT)


@lru_cache(maxsize=64)
def _directory(state: str, purpose: str, server: Path | str) -> Path:
    """Each call needs several of these, and building them would take a tenth of its time."""
    name = sha256(bytes(server)).hexdigest() if isinstance(server, Path) else quote(server, safe="")
    return Path(state, purpose, name)


def ledger_state(purpose: str, ledger: Path) -> Path:
    return _directory(state_root(), purpose, ledger)


def state_directory(purpose: str) -> Path:
    return _directory(state_root(), purpose, _private.ledger if _private else address())


def address() -> str:
    """Names the server, without any password. A private one goes by its ledger, because its port changes."""
    return str(_private.ledger) if _private else _settings.server_url()


def _location() -> str:
    """Returns the server's URL, and starts a private server that does not run."""
    if not _private:
        return address()
    try:
        return _private.endpoint()
    except (NotStarted, OSError) as error:
        reraise_if_callers(error)
        raise Rejected(f"the ledger in {address()} cannot be used: {error}") from error


def ask(method: str, target: str, line: str | None = None) -> dict[str, Any]:
    """Returns the server's answer, also where it says that the request itself is wrong."""
    if target == LEASES:  # The server converts a lease's times to its own clock.
        target = f"{target}?clock={timestamp()}"
    try:
        status, answer = _exchange(method, target, line)
    except Rejected:
        raise
    except (OSError, HTTPException, ValueError) as error:
        reraise_if_callers(error)
        if isinstance(error, TimeoutError):
            _timed_out_at[address()] = time.monotonic()
        raise _failure(error) from error
    _timed_out_at.pop(address(), None)
    if status == 200 and ("allowed" in answer or "recorded" in answer):
        return answer
    # A wrong or too long request stays so. All else passes: a missing token, a full disk, a proxy without a server.
    # A proxy also answers 400 to plain HTTP on its TLS port, which says nothing about the request.
    if status == 413 or (status == 400 and _is_from_althing(answer)):
        return answer
    raise _refusal(status, answer)


def _is_from_althing(problem: dict[str, Any]) -> bool:
    return str(problem.get("type")).startswith("urn:althing:problem:")


def _refusal(status: int, problem: dict[str, Any]) -> Unreachable:
    details = "; ".join(str(problem[name]) for name in ("detail", "hint") if name in problem)
    message = f"{address()} answers with status {status}: {details}"
    code = str(problem.get("code"))
    if status in (401, 403):
        return TokenRejected(message)
    if not _is_from_althing(problem) or code.startswith("limit."):
        return Unreachable(message)
    # A freshness limit may concern only one grant, whose calls would each wait in full while others are answered.
    if status < 500 or code == "host.silent":
        return Rejected(message)
    return Undecided(message)


def has_timed_out(within_seconds: float) -> bool:
    """Whether a request has timed out this recently, and none has been answered since."""
    timed_out_at = _timed_out_at.get(address())
    return timed_out_at is not None and time.monotonic() - timed_out_at < within_seconds


def _failure(error: Exception) -> Unreachable:
    """Describes a request that got no answer."""
    if isinstance(error, InvalidURL):
        return Rejected(f"ALTHING_URL: expected a URL such as http://127.0.0.1:8460: {error}")
    if isinstance(error, ssl.SSLCertVerificationError):
        advice = "check the host name in ALTHING_URL, or set ALTHING_CA_FILE to the certificate's issuer"
        return Rejected(f"the certificate of {address()} is not trusted: {error.verify_message}; {advice}")
    if not _private and isinstance(error, (ssl.SSLError, HTTPException, ConnectionResetError)):
        advice = "if it is running, check the port in ALTHING_URL, and whether it needs http or https"
        return Unreachable(f"{address()} does not answer: {error!r}; {advice}")
    return Unreachable(f"{address()} does not answer: {error}")


def _is_valid(url: SplitResult) -> bool:
    try:
        return bool(url.hostname) and url.scheme in ("http", "https") and url.port != 0
    except ValueError:  # A port over 65535, which the resolver would wrap around to a closed one.
        return False


def _authorities() -> ssl.SSLContext:
    ca_file = _settings.path("ALTHING_CA_FILE")
    try:
        return tls_context(ca_file)
    except OSError as error:
        reraise_if_callers(error)
        raise Rejected(f"ALTHING_CA_FILE: expected PEM certificates in {ca_file}: {error}") from error


def _url() -> SplitResult:
    location = _location()
    if "@" in location:
        raise Rejected(f"ALTHING_URL: expected a URL without a user or password, found {location}")
    url = urlsplit(location)
    if not _is_valid(url):
        raise InvalidURL(f"found {location!r}")
    if url.scheme == "http" and not _owner.is_loopback(url.hostname or ""):
        raise Rejected(f"ALTHING_URL: expected https://, found {location}; plain http:// is allowed only on loopback")
    return url


def _exchange(method: str, target: str, line: str | None) -> tuple[int, dict[str, Any]]:
    if not _private and (token := os.environ.get("ALTHING_TOKEN", "").strip()):
        if not (token.isascii() and token.isprintable()):  # The error of http.client would quote the token.
            raise Rejected("ALTHING_TOKEN: expected only the token, in printable ASCII on one line")
        return _send(_url(), token, method, target, line)

    place = _private.state if _private else state_root(), address()
    # A kept connection still leads to the server that was tested when it was opened.
    if known := _owners.get(place):
        with suppress(NoKeptConnection):
            status, answer = _send(*known, method, target, line, may_connect=False)
            if status != 401:
                return status, answer

    status, answer = _send_as_owner(place, method, target, line)
    # The server may have restarted with a new token. It has done nothing, so a repeat is safe.
    if status == 401:
        return _send_as_owner(place, method, target, line)
    return status, answer


def _send_as_owner(place: tuple[str, str], method: str, target: str, line: str | None) -> tuple[int, dict[str, Any]]:
    state, _ = place
    url, token = _owner.find(state, _url())
    if token:
        _owners[place] = url, token
    else:
        _owners.pop(place, None)
    return _send(url, token, method, target, line)


def _send(
    url: SplitResult, token: str, method: str, target: str, line: str | None, may_connect: bool = True
) -> tuple[int, dict[str, Any]]:
    # The point tells the server that a lease may follow its yes only after a moment.
    headers = {"Content-Type": "application/json", "X-Althing-Point": "python"}
    if token:
        headers |= {"X-Althing-Token": token} if target.startswith("/v1/gate") else {"Authorization": f"Bearer {token}"}
    context = _authorities() if url.scheme == "https" else None
    response = exchange(url.netloc, context, Request(method, url.path + target, line, headers, token, may_connect))
    return response.status, {"detail": response.reason} if response.document is None else response.document
