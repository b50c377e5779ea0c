"""Connections are reused, and one that has died causes neither a failed call nor a second record."""

import os
import socket
from http.client import HTTPConnection, HTTPResponse, IncompleteRead, RemoteDisconnected

import pytest
from conftest import self_signed

import althing_ledger as althing
from althing_ledger import _idle, _tls, _transport


@pytest.fixture(autouse=True)
def keep_for_long(undisturbed, monkeypatch):
    """A busy machine must not make a connection expire."""
    monkeypatch.setattr(_idle, "MAX_IDLE_SECONDS", 3600)
    monkeypatch.setattr(_tls, "RELOAD_SECONDS", float("inf"))
    monkeypatch.setattr(_transport, "RECONNECT_SECONDS", float("inf"))


@pytest.fixture(params=["http", "https"])
def restart(request, ledger, monkeypatch, tmp_path):
    """Serves the ledger with each scheme, and returns a function that restarts the server."""
    options = []
    if request.param == "https":
        certificate, key = self_signed(tmp_path)
        options = ["--tls-cert", certificate, "--tls-key", key]
        monkeypatch.setenv("ALTHING_CA_FILE", certificate)
    monkeypatch.setenv("ALTHING_URL", f"{request.param}://{ledger.address}")

    def restart_server():
        ledger.kill()
        ledger.start(*options)

    restart_server()
    return restart_server


@pytest.fixture
def connections(monkeypatch):
    opened = []

    def connect(*arguments, original=_transport.connect):
        opened.append(arguments)
        return original(*arguments)

    monkeypatch.setattr(_transport, "connect", connect)
    return opened


def predict(model, request="a", meanwhile=lambda: None):
    althing.audited(model, request=lambda: request, on_failure="raise")(meanwhile)()


def assert_the_server_denies():
    with pytest.raises(althing.NotAllowed) as denial:
        althing.audited("unapproved", on_failure="raise")(pytest.fail)("it ran")
    assert not isinstance(denial.value, althing.Unreachable)


def test_calls_and_denials_share_one_connection(model, restart, connections):
    for _ in range(5):
        predict(model)
        assert_the_server_denies()
    assert len(connections) == 1


@pytest.mark.parametrize("runs_hooks", [True, False])
def test_a_forked_child_opens_its_own_connection(model, restart, connections, monkeypatch, runs_hooks):
    predict(model)
    if not runs_hooks:  # As under uWSGI.
        monkeypatch.setattr(_idle._idle, "all", list)
    if not (child := os.fork()):
        try:
            predict(model)
        finally:
            os._exit(len(connections))
    assert os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == 2
    predict(model)
    assert len(connections) == 1


def test_a_restart_of_the_server_is_no_outage(ledger, model, restart):
    predict(model, "across a restart", restart)
    restart()
    assert_the_server_denies()
    assert ledger.requests(model) == ["across a restart"]


def test_a_connection_that_has_gone_silent_is_no_outage(ledger, model, monkeypatch):
    predict(model)
    monkeypatch.setattr(_transport, "KEPT_TIMEOUT", 0.05)
    near, far = socket.socketpair()
    with far:
        for _, _, connection in _idle._idle.get():
            connection.sock.close()
            connection.sock = near
        assert_the_server_denies()


def fail_once(monkeypatch, owner, method, error):
    """The server does its part, but the connection dies before the answer has arrived."""
    original = getattr(owner, method)

    def fail(self):
        original(self)
        monkeypatch.setattr(owner, method, original)
        raise error

    monkeypatch.setattr(owner, method, fail)


@pytest.mark.parametrize(
    "fault",
    [(HTTPConnection, "getresponse", RemoteDisconnected()), (HTTPResponse, "read", IncompleteRead(b""))],
    ids=["before the head", "in the body"],
)
def test_a_request_whose_answer_is_lost_is_repeated_and_counts_once(ledger, model, monkeypatch, fault):
    predict(model, model, lambda: fail_once(monkeypatch, *fault))
    fail_once(monkeypatch, *fault)
    althing.follow_up(model, outcome="recovered")
    assert [record["kind"] for record in ledger.records("--request", model)] == ["prediction", "follow_up"]

    fail_once(monkeypatch, *fault)
    assert_the_server_denies()
