"""Who gets a token: the server of the same user does, and nobody else."""

import signal
import socket
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path

import pytest
from conftest import Ledger
from support.waiting import TIMEOUT_SECONDS, wait_until

import althing_ledger as althing
from althing_ledger import _idle, _server


@pytest.fixture
def guarded(ledger: Ledger) -> Ledger:
    """The ledger, served with the default access."""
    ledger.kill()
    restart(ledger)
    return ledger


def restart(ledger: Ledger) -> None:
    """Waits for an answer, because the port opens before the server has left its token."""
    ledger.start(is_open=False)
    with closing(HTTPConnection(ledger.address, timeout=TIMEOUT_SECONDS)) as connection:
        connection.request("GET", "/healthz")
        assert connection.getresponse().status == 200


def call(model: str) -> bool:
    return althing.audited(model, on_failure="raise")(lambda: True)()


@pytest.fixture
def threads() -> Iterator[ThreadPoolExecutor]:
    with ThreadPoolExecutor() as pool:
        yield pool


@pytest.mark.parametrize("host", ["127.0.0.1", "localhost"])
def test_only_the_servers_own_user_needs_no_token(
    guarded: Ledger, model: str, host: str, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setenv("ALTHING_URL", f"http://{host}:{guarded.port}")
    assert call(model)
    assert len(guarded.requests(model)) == 1

    monkeypatch.setenv("ALTHING_STATE", str(tmp_path / "another-user"))
    with pytest.raises(althing.Unreachable, match="401.*althing token create NAME --scope record.*ALTHING_TOKEN"):
        call(model)


def test_settings_are_read_as_the_commands_read_them(
    guarded: Ledger, model: str, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.chdir(tmp_path.parent)
    monkeypatch.setenv("ALTHING_STATE", tmp_path.name)
    monkeypatch.setenv("ALTHING_URL", f" localhost:{guarded.port}/")
    assert call(model)
    monkeypatch.chdir("/")
    assert call(model)

    monkeypatch.setenv("ALTHING_URL", "ledger.example:8460")
    assert _server.address() == "https://ledger.example:8460"


@pytest.mark.parametrize("how", [signal.SIGTERM, signal.SIGKILL])
def test_no_call_fails_while_the_server_restarts(
    guarded: Ledger, model: str, how: signal.Signals, threads: ThreadPoolExecutor, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("althing_ledger._waiting.WAIT", TIMEOUT_SECONDS)
    calls: list[None] = []
    predict = althing.audited(model)(lambda: calls.append(None))
    is_done = False

    def keep_calling() -> None:
        while not is_done:
            predict()

    callers = [threads.submit(keep_calling) for _ in range(3)]
    try:
        for _ in range(3):
            guarded.kill(how)
            guarded.start(is_open=False)
            enough = len(calls) + 10
            wait_until(lambda enough=enough: len(calls) > enough or any(it.done() for it in callers), "more calls")
    finally:
        is_done = True
    for caller in callers:
        caller.result()
    wait_until(lambda: althing.deliver() == 0, "an empty spool")
    assert len(guarded.requests(model)) == len(calls)


def test_a_token_that_ends_on_the_way_is_read_again(
    guarded: Ledger, model: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    find = _server._owner.find

    def restart_after_finding(*arguments: object) -> object:
        monkeypatch.setattr(_server._owner, "find", find)
        found = find(*arguments)
        guarded.kill()
        restart(guarded)
        return found

    monkeypatch.setattr(_server._owner, "find", restart_after_finding)
    assert call(model)


def test_the_token_is_read_only_for_a_new_connection(guarded, model, monkeypatch):
    find, found = _server._owner.find, []
    monkeypatch.setattr(_server._owner, "find", lambda *arguments: found.append(1) or find(*arguments))
    assert call(model) and call(model)
    assert len(found) == 1
    _idle.close_all()
    assert call(model)
    assert len(found) == 2


def test_whoever_takes_the_port_of_a_killed_server_gets_no_token(
    guarded: Ledger, model: str, threads: ThreadPoolExecutor, tmp_path: Path
) -> None:
    guarded.kill()
    assert "althing_owner_" in (tmp_path / f"servers/127.0.0.1-{guarded.port}.json").read_text()
    with socket.create_server(("127.0.0.1", guarded.port)) as successor:
        outcome = threads.submit(call, model)
        with successor.accept()[0] as connection:
            request = connection.recv(4096)
    assert b"Content-Type" in request and b"althing_owner_" not in request
    assert isinstance(outcome.exception(), althing.Unreachable)


def test_the_token_for_localhost_goes_only_to_the_address_that_the_server_holds(
    guarded: Ledger, model: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    hosts = set()
    exchange = _server.exchange
    monkeypatch.setattr(_server, "exchange", lambda host, *rest: hosts.add(host) or exchange(host, *rest))
    monkeypatch.setenv("ALTHING_URL", f"http://localhost:{guarded.port}")
    assert call(model)
    assert hosts == {guarded.address}


@pytest.mark.parametrize(
    ("url", "problem"),
    [
        ("http://ledger.example", "plain http:// is allowed only on loopback"),
        ("http://192.0.2.1:8460", "plain http:// is allowed only on loopback"),
        ("http://localhost.example", "plain http:// is allowed only on loopback"),
        ("http://ada:sesame@127.0.0.1:1", "without a user or password"),
        ("https://ada:sesame/[@ledger.example", "without a user or password"),
        ("ada:sesame@ledger.example", "without a user or password"),
    ],
)
def test_an_unsafe_url_gets_no_request_and_its_password_shows_nowhere(
    url: str, problem: str, monkeypatch: pytest.MonkeyPatch, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(_server, "exchange", lambda *_: pytest.fail("it was sent"))
    monkeypatch.setenv("ALTHING_STATE", str(tmp_path))
    monkeypatch.setenv("ALTHING_URL", url)
    with pytest.raises(althing.Unreachable, match=problem) as raised:
        althing.audited("triage")(pytest.fail)("it ran")
    althing.follow_up("a-request", outcome="recovered")
    assert althing.deliver() == 1
    assert "sesame" not in f"{raised.value} {raised.value.__cause__} {caplog.text} {list(tmp_path.rglob('*'))}"
