"""Only a failure of the server or the network is an outage."""

import errno
import os
import resource
import signal
import socket
from contextlib import contextmanager
from http.client import HTTPConnection, HTTPResponse

import pytest
from support.waiting import wait_until

import althing_ledger as althing
from althing_ledger import _idle, _leases, _resolver

pytestmark = pytest.mark.usefixtures("undisturbed")


@contextmanager
def no_free_descriptor():
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (0, limits[1]))
    try:
        yield
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, limits)


# C libraries report these if they can't open `/etc/hosts`, or a module that `nsswitch.conf` names.
@pytest.mark.parametrize("lookup_error", [None, socket.gaierror(socket.EAI_NONAME, ""), OSError(errno.EBUSY, "")])
def test_a_lack_of_descriptors_runs_no_model_and_is_no_lasting_denial(ledger, model, monkeypatch, lookup_error):
    def fail(*_, **__):
        raise lookup_error

    monkeypatch.setenv("ALTHING_URL", f"http://localhost:{ledger.port}")
    predict = althing.audited(model)(lambda: 1)
    assert predict() == 1
    _idle.close_all()
    _resolver._last_good.clear()
    with monkeypatch.context() as patch:
        if lookup_error:
            patch.setattr(socket, "getaddrinfo", fail)
        with pytest.raises(althing.Unreachable, match="out of file descriptors"), no_free_descriptor():
            predict()
    ledger.kill()
    assert predict() == 1


@pytest.mark.parametrize(
    ("failures", "has_route", "problem"),
    [
        ([errno.EADDRNOTAVAIL], True, "out of local ports"),
        ([errno.EADDRNOTAVAIL, errno.ECONNREFUSED], True, "out of local ports"),
        ([errno.ECONNREFUSED, errno.EADDRNOTAVAIL], True, "out of local ports"),
        ([errno.ECONNREFUSED, errno.EADDRNOTAVAIL], False, None),  # `localhost` on a machine without IPv6
        ([errno.EACCES, errno.ECONNREFUSED], True, "not permitted to connect"),
        ([errno.ECONNREFUSED, errno.EPERM], True, "not permitted to connect"),
    ],
)
def test_a_lack_of_ports_or_a_local_ban_runs_no_model(ledger, shared_model, monkeypatch, failures, has_route, problem):
    class Failing(socket.socket):
        def connect(self, address):
            code = failures[address[1] - ledger.port]
            raise OSError(code, os.strerror(code))

        def connect_ex(self, address):
            return 0 if has_route else errno.EADDRNOTAVAIL

    ports = range(ledger.port, ledger.port + len(failures))
    addresses = [(socket.AF_INET, socket.SOCK_STREAM, 0, "", ("127.0.0.1", port)) for port in ports]
    monkeypatch.setattr(_resolver, "_addresses", lambda _: addresses)
    monkeypatch.setattr(socket, "socket", Failing)
    _idle.close_all()
    predict = althing.audited(shared_model)(lambda: 1)
    if problem is None:
        assert predict() == 1
    else:
        with pytest.raises(althing.Unreachable, match=problem):
            predict()


@pytest.fixture
def interrupt(monkeypatch):
    """Returns a function that makes a signal handler raise an error just after the next call of a function."""

    def arm(owner, name, error):
        original = getattr(owner, name)

        def handler(number, frame):
            raise error

        def interrupted(*arguments, **options):
            original(*arguments, **options)
            monkeypatch.setattr(owner, name, original)
            signal.raise_signal(signal.SIGUSR1)

        signal.signal(signal.SIGUSR1, handler)
        monkeypatch.setattr(owner, name, interrupted)

    yield arm
    signal.signal(signal.SIGUSR1, signal.SIG_DFL)


ERRORS = [TimeoutError("timed out"), OSError(errno.ETIMEDOUT, "too slow"), ConnectionError(), ValueError()]


def test_the_callers_exception_passes_through_a_check(ledger, model, interrupt):
    predict = althing.audited(model)(pytest.fail)
    places = [(socket.socket, "settimeout"), (HTTPConnection, "getresponse"), (HTTPResponse, "read")]
    for error in ERRORS:
        for place in places:
            for is_kept in False, True:
                _idle.close_all()
                if is_kept:
                    althing.audited(model)(lambda: 1)()
                interrupt(*place, error)
                with pytest.raises(type(error)) as raised:
                    predict("it ran unchecked")
                assert raised.value is error, (place, is_kept)


def test_a_timeout_that_comes_before_the_sockets_own_is_the_callers(ledger, model, monkeypatch):
    """`gevent.Timeout` raises its exception without a signal handler."""

    def time_out(_):
        raise TimeoutError("timed out")

    monkeypatch.setattr(HTTPConnection, "getresponse", time_out)
    with pytest.raises(TimeoutError):
        althing.audited(model)(pytest.fail)("it ran unchecked")


def test_a_stream_that_is_interrupted_as_it_takes_its_lease_leaves_none(ledger, model, interrupt):
    interrupt(_leases._Lease, "reserve_end", TimeoutError("my deadline"))
    with pytest.raises(TimeoutError, match="my deadline"):
        althing.audited(model, team="a")(lambda: iter("ab"))()
    running = althing.audited(model, team="b")(lambda: iter("ab"))()
    wait_until(lambda: [lease["context"] for lease in ledger.leases(model)] == [{"team": "b"}], "only the second lease")
    running.close()


@pytest.mark.parametrize("on_failure", ["spool", "raise"])
@pytest.mark.parametrize("place", ["putrequest", "getresponse"], ids=["before it is sent", "after it is stored"])
def test_the_callers_exception_passes_through_recording_and_loses_no_record(
    ledger, model, interrupt, on_failure, place
):
    @althing.audited(model, request=lambda: "interrupted", on_failure=on_failure)
    def predict():
        interrupt(HTTPConnection, place, TimeoutError("my deadline"))

    with pytest.raises(TimeoutError, match="my deadline"):
        predict()
    assert althing.deliver() == 0
    assert ledger.requests(model) == ["interrupted"]
