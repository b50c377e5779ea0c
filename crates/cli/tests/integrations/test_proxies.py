"""The shipped proxy configurations, with only their ports and token filled in."""

import socket
from concurrent.futures import ThreadPoolExecutor

import openai
import pytest
from conftest import MESSAGES, client_for, wait_for_ok
from support.ports import free_port
from support.program import ROOT


def nginx(config, port):
    main = config.with_name("main.conf")
    paths = "".join(f"{name}_temp_path {name};" for name in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    http = f"http {{ access_log off; {paths} include {config}; }}"
    main.write_text(f"daemon off; master_process off; pid nginx.pid; events {{}} {http}")
    return ["nginx", "-e", "stderr", "-p", config.parent, "-c", main]


def traefik(config, port):
    offline = ["--global.checknewversion=false", "--global.sendanonymoususage=false"]
    return ["traefik", *offline, f"--entrypoints.web.address=127.0.0.1:{port}", f"--providers.file.filename={config}"]


def envoy(config, port):
    return ["envoy", "--config-path", config, "--concurrency", "1", "--disable-hot-restart", "--log-level", "error"]


PROXIES = {nginx: "nginx.conf", traefik: "traefik-routes.yml", envoy: "envoy.yaml"}


@pytest.fixture
def start_proxy(clinic, provider, start, tmp_path):
    """Starts a proxy in the folder of its configuration, and returns its port."""
    clinic.propose("authorize-model", "triage", "--scope", "environment=prod")
    token = clinic.token("check")

    def started(proxy):
        port, config = free_port(), tmp_path / PROXIES[proxy]
        text = (ROOT / "examples/gateway" / config.name).read_text()
        for shipped, actual in {8460: clinic.port, 8080: port, 8000: provider.server_port}.items():
            text = text.replace(f":{shipped}", f":{actual}").replace(f"port_value: {shipped}", f"port_value: {actual}")
        config.write_text(text.replace("REPLACE_WITH_TOKEN", token))
        wait_for_ok(port, "/", start(*proxy(config, port), cwd=tmp_path))
        return port

    return started


def test_a_response_may_take_70_seconds_through_nginx_traefik_and_envoy(start_proxy):
    def chat(port):
        return client_for(port).chat.completions.create(model="slow", messages=MESSAGES).choices[0].message.content

    with ThreadPoolExecutor() as threads:
        assert list(threads.map(chat, map(start_proxy, PROXIES))) == ["private answer"] * len(PROXIES)


@pytest.mark.parametrize("proxy", PROXIES)
def test_a_websocket_opens_only_while_the_model_is_allowed(proxy, start_proxy, clinic):
    port = start_proxy(proxy)

    def upgrade():
        with socket.create_connection(("127.0.0.1", port), 60) as connection, connection.makefile("rb") as response:
            connection.sendall(b"GET / HTTP/1.1\r\nHost: model\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\r\n")
            status = int(response.readline().split()[1])
            if status == 101:
                while response.readline().strip():
                    pass
                connection.sendall(b"echo\n")
                assert response.readline() == b"echo\n"
            return status

    assert upgrade() == 101
    clinic.propose("revoke-model", "triage")
    assert upgrade() == 403


@pytest.mark.parametrize("proxy", PROXIES)
def test_a_proxy_forwards_only_while_the_model_is_allowed(proxy, start_proxy, clinic, provider):
    port = start_proxy(proxy)
    clinic.propose("authorize-model", "other")

    def chat(messages=MESSAGES):
        # Nothing that the client sends may change the question.
        extras = {"extra_query": {"subject": "other"}, "extra_headers": {"X-Althing-Token": "mine"}}
        return client_for(port).chat.completions.create(model="other", messages=messages, **extras)

    assert chat([{"role": "user", "content": "a" * 2_000_000}]).choices[0].message.content == "private answer"
    assert provider.headers[0]["Authorization"] == "Bearer sk-application"
    assert provider.headers[0]["X-Althing-Token"] in (None, "mine")

    clinic.propose("revoke-model", "triage")
    for _ in range(3):
        with pytest.raises(openai.PermissionDeniedError, match="may not run") as denied:
            chat()
        assert denied.value.code == "revoked"
    clinic.server.terminate()
    clinic.server.wait()
    with pytest.raises(openai.InternalServerError):
        chat()
    assert len(provider.models) == 1
    assert clinic.run("status")["stops"][0]["denied"] == 3
