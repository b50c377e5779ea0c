"""Trouble with a name server neither delays a call nor hides a denial."""

import socket
import threading

import pytest
from conftest import MODEL

import althing_ledger as althing
from althing_ledger import _idle, _resolver

ALLOWED = althing.audited(MODEL, version="4.0", environment="prod", on_failure="raise")(lambda: True)
DENIED = althing.audited("did:example:unapproved")(lambda: True)


class NameServer:
    """Answers for `localhost`. While `replies` is clear, it is silent."""

    def __init__(self):
        self.look_up = socket.getaddrinfo
        self.error = self.new_port = None
        self.replies = threading.Event()
        self.replies.set()
        self.has_delayed_a_call = False

    def getaddrinfo(self, host, port, *arguments, **options):
        if host != "localhost":
            return self.look_up(host, port, *arguments, **options)
        if not self.replies.wait(30):
            self.has_delayed_a_call = True
        if self.error:
            raise socket.gaierror(self.error, "no answer")
        return self.look_up("127.0.0.1", self.new_port or port, *arguments, **options)

    def finish(self):
        self.replies.set()
        for thread, _ in list(_resolver._lookups.values()):
            thread.join()


@pytest.fixture
def names(ledger, monkeypatch):
    server = NameServer()
    monkeypatch.setattr(socket, "getaddrinfo", server.getaddrinfo)
    monkeypatch.setattr(_resolver, "_last_good", {})
    monkeypatch.setattr(_idle, "MAX_CONNECTIONS", 0)  # Only a new connection needs a lookup.
    monkeypatch.setenv("ALTHING_URL", f"http://{ledger.address.replace('127.0.0.1', 'localhost')}")
    assert ALLOWED()
    yield server
    server.finish()


def assert_the_server_decides():
    assert ALLOWED()
    with pytest.raises(althing.NotAllowed) as denial:
        DENIED()
    assert not isinstance(denial.value, althing.Unreachable)


def test_no_call_waits_for_a_silent_name_server(names):
    names.replies.clear()
    assert_the_server_decides()
    assert not names.has_delayed_a_call


def test_the_last_good_addresses_stand_in_for_a_failed_lookup(names):
    names.error = socket.EAI_AGAIN
    assert_the_server_decides()


@pytest.mark.parametrize("error", [None, socket.EAI_NONAME], ids=["moved", "deleted"])
def test_the_old_addresses_are_dropped_once_a_late_answer_says_so(names, error):
    with socket.socket() as refusing:
        refusing.bind(("127.0.0.1", 0))
        names.replies.clear()
        names.error, names.new_port = error, refusing.getsockname()[1]
        assert ALLOWED()

        names.finish()
        with pytest.raises(althing.Unreachable):
            ALLOWED()
