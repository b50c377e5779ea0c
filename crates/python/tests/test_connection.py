"""A misconfigured connection never runs the model."""

import shutil
import threading
from contextlib import contextmanager
from socketserver import StreamRequestHandler, TCPServer
from unittest.mock import Mock

import pytest
from conftest import MODEL, self_signed

import althing_ledger as althing
from althing_ledger import _server, _tls, _waiting


@pytest.fixture
def runs(monkeypatch, tmp_path_factory, no_wait):
    """Whether the model runs with this URL."""

    def call(url):
        monkeypatch.setenv("ALTHING_URL", url)
        monkeypatch.setenv("ALTHING_STATE", str(tmp_path_factory.mktemp("state")))
        try:
            return althing.audited(MODEL, version="4.0", environment="prod")(lambda: True)()
        except althing.Unreachable:
            return False

    return call


@contextmanager
def replying(reply):
    class Handler(StreamRequestHandler):
        def handle(self):
            while self.rfile.readline().strip():
                pass
            self.wfile.write(reply)

    with TCPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield f"http://127.0.0.1:{server.server_address[1]}"
        server.shutdown()


def test_a_wrong_scheme_or_path_never_runs_the_model(ledger, runs):
    assert runs(f"http://{ledger.address}")
    for url in (f"https://{ledger.address}", f"htps://{ledger.address}", f"http://{ledger.address}/v1"):
        assert not runs(url), url


def test_an_impossible_port_never_runs_the_model(ledger, monkeypatch):
    port = int(ledger.address.split(":")[1])
    monkeypatch.setenv("ALTHING_URL", f"http://127.0.0.1:{port + 65536}")
    with pytest.raises(althing.Unreachable, match="expected a URL"):
        althing.audited(MODEL)(lambda: True)()


def test_records_stay_in_the_spool_when_a_proxy_expects_https(ledger, monkeypatch):
    with replying(b"HTTP/1.0 400 Bad Request\r\n\r\n<html>") as url:
        monkeypatch.setenv("ALTHING_URL", url)
        althing.follow_up("a-request", outcome="recovered")
        assert althing.deliver() == 1


@pytest.mark.parametrize("variable", ["ALTHING_CA_FILE", "SSL_CERT_FILE"])
def test_authorities_are_loaded_again_only_when_they_change(founded, runs, monkeypatch, tmp_path_factory, variable):
    certificate, key = self_signed(tmp_path_factory.mktemp("served"))
    other, _ = self_signed(tmp_path_factory.mktemp("other"))
    trusted = str(tmp_path_factory.mktemp("trusted") / "ca.pem")
    monkeypatch.setenv(variable, trusted)
    monkeypatch.setattr(_tls, "RELOAD_SECONDS", float("inf"))
    founded.start("--tls-cert", certificate, "--tls-key", key)
    try:
        for authority in (other, certificate, other):
            shutil.copy(authority, trusted)
            assert runs(f"https://{founded.address}") == (authority == certificate)
            loads = _tls._load.cache_info().misses
            assert runs(f"https://{founded.address}") == (authority == certificate)
            assert _tls._load.cache_info().misses == loads > 0
    finally:
        founded.kill()


def test_an_untrusted_certificate_never_runs_the_model(founded, runs, monkeypatch, tmp_path):
    certificate, key = self_signed(tmp_path)
    founded.start("--tls-cert", certificate, "--tls-key", key)
    try:
        assert not runs(f"https://{founded.address}")
        assert not runs(f"http://{founded.address}")
        monkeypatch.setenv("ALTHING_CA_FILE", key)
        assert not runs(f"https://{founded.address}")
        monkeypatch.setenv("ALTHING_CA_FILE", certificate)
        assert runs(f"https://{founded.address}")
        monkeypatch.delenv("ALTHING_CA_FILE")
        monkeypatch.setenv("SSL_CERT_FILE", certificate)
        assert runs(f"https://{founded.address}")
        assert not runs(f"https://{founded.address.replace('127.0.0.1', 'localhost')}")
    finally:
        founded.kill()


def problem(status, code):
    return f'HTTP/1.0 {status} No\r\n\r\n{{"type": "urn:althing:problem:{code}", "code": "{code}"}}'.encode()


class Paused(Exception):
    pass


@pytest.fixture
def waits(monkeypatch):
    """Whether a call to this URL waits for a better answer, instead of raising at once."""
    monkeypatch.setattr(_waiting, "_failing_since", {})
    monkeypatch.setattr(_waiting, "time", Mock(monotonic=lambda: 0, sleep=Mock(side_effect=Paused)))

    def call(url):
        monkeypatch.setenv("ALTHING_URL", url)
        with pytest.raises((Paused, althing.Unreachable)) as raised:
            althing.audited(MODEL)(pytest.fail)("it ran")
        return raised.type is Paused

    return call


@pytest.mark.parametrize(
    ("reply", "is_waited_for"),
    [
        (b"", True),
        (b"SSH-2.0\r\n", True),
        (b"HTTP/1.0 200 OK\r\n\r\n<html>", True),
        (b"HTTP/1.0 404 Not Found\r\n\r\n", True),  # Traefik, while a container restarts
        (b"HTTP/1.0 502 Bad Gateway\r\n\r\n", True),
        (problem(503, "ledger.behind"), True),
        (problem(429, "limit.rate"), True),
        (problem(503, "host.silent"), False),
        (problem(404, "request.unknown-path"), False),
        (b"HTTP/1.0 401 Unauthorized\r\n\r\n", False),
    ],
)
def test_a_call_waits_unless_that_would_bring_no_decision(waits, reply, is_waited_for):
    with replying(reply) as url:
        assert waits(url) == is_waited_for


def test_a_wrong_certificate_or_url_is_not_waited_for(founded, waits, tmp_path):
    certificate, key = self_signed(tmp_path)
    founded.start("--tls-cert", certificate, "--tls-key", key)
    try:
        assert not waits(f"https://{founded.address}")
        assert not waits(f"ftp://{founded.address}")
    finally:
        founded.kill()
    assert waits(f"https://{founded.address}")


@pytest.mark.parametrize(
    "field", ["staleness_seconds", "host_age_seconds", "overridden", "at", "as_of_seq", "grant", "obligations"]
)
def test_a_replicas_yes_without_a_required_field_runs_nothing(ledger, shared_model, monkeypatch, field):
    left_out = []

    def answer_as_a_replica(*arguments, exchange=_server.exchange):
        response = exchange(*arguments)
        response.document.update(host_age_seconds=5, staleness_seconds=5)
        for name in left_out:
            response.document.pop(name, None)
        return response

    monkeypatch.setattr(_server, "exchange", answer_as_a_replica)
    assert althing.audited(shared_model)(lambda: True)()
    left_out.append(field)
    with pytest.raises(althing.Unreachable, match=f"upgrade required: .* without {field}$"):
        althing.audited(shared_model)(pytest.fail)("it ran")
