"""The caller's own exceptions are no failure of the server, and pass through."""

import errno
import signal
import socket
from http.client import HTTPConnection, HTTPResponse

import pytest
from support.waiting import wait_until

import althing_ledger as althing
from althing_ledger import _idle, _leases

pytestmark = pytest.mark.usefixtures("undisturbed")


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
                    predict("it ran")
                assert raised.value is error, (place, is_kept)


def test_a_timeout_that_comes_before_the_sockets_own_is_the_callers(ledger, model, monkeypatch):
    """`gevent.Timeout` raises its exception without a signal handler."""

    def time_out(_):
        raise TimeoutError("timed out")

    monkeypatch.setattr(HTTPConnection, "getresponse", time_out)
    with pytest.raises(TimeoutError):
        althing.audited(model)(pytest.fail)("it ran")


def test_a_stream_that_is_interrupted_as_it_takes_its_lease_leaves_none(ledger, model, interrupt):
    interrupt(_leases._Lease, "reserve_end", TimeoutError("my deadline"))
    with pytest.raises(TimeoutError, match="my deadline"):
        althing.audited(model, team="a")(lambda: iter("ab"))()
    running = althing.audited(model, team="b")(lambda: iter("ab"))()
    wait_until(lambda: [lease["context"] for lease in ledger.leases(model)] == [{"team": "b"}], "only the second lease")
    running.close()


@pytest.mark.parametrize("on_failure", ["wait", "raise"])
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
