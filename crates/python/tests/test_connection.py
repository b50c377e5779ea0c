"""A misconfigured connection is not an outage, so it never runs the model."""

import shutil
import socket
import threading
from contextlib import contextmanager
from socketserver import StreamRequestHandler, TCPServer

import pytest
from conftest import MODEL, self_signed

import althing_ledger as althing
from althing_ledger import _idle, _server, _tls


@pytest.fixture
def runs(monkeypatch, tmp_path_factory):
    """Whether the model runs in a new process that has this URL and no remembered denial."""

    def call(url):
        monkeypatch.setenv("ALTHING_URL", url)
        monkeypatch.setenv("ALTHING_STATE", str(tmp_path_factory.mktemp("state")))
        monkeypatch.setattr(_server, "_answered", set())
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


@pytest.mark.parametrize(
    ("reply", "is_outage"),
    [
        (b"HTTP/1.0 301 Moved\r\n\r\n", False),
        (b"HTTP/1.0 404 Not Found\r\n\r\n", False),
        (b"HTTP/1.0 200 OK\r\n\r\n<html>", False),
        (b"SSH-2.0\r\n", False),
        (b"", False),
        (b"HTTP/1.0 502 Bad Gateway\r\n\r\n", True),
    ],
)
def test_another_program_at_the_address_is_not_an_outage(runs, reply, is_outage):
    with replying(reply) as url:
        assert runs(url) == is_outage


def test_an_unknown_host_is_an_outage_only_after_an_answer(ledger, runs, monkeypatch):
    def unknown(*_, **__):
        raise socket.gaierror(socket.EAI_NONAME, "unknown")

    assert runs(f"http://{ledger.address}")
    monkeypatch.setattr(socket, "getaddrinfo", unknown)
    _idle.close_all()
    assert althing.audited(MODEL)(lambda: True)()
    assert not runs(f"http://{ledger.address}")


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
