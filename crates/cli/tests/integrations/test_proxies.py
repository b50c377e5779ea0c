"""The shipped proxy configurations, with only their ports and token filled in."""

import openai
import pytest
from conftest import MESSAGES, ROOT, client_for, free_port, status_of, wait_until


def nginx(config, port):
    main = config.with_name("main.conf")
    paths = "".join(f"{name}_temp_path {name};" for name in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    http = f"http {{ access_log off; {paths} include {config}; }}"
    main.write_text(f"daemon off; master_process off; pid nginx.pid; events {{}} {http}")
    return ["nginx", "-e", "stderr", "-p", config.parent, "-c", main]


def traefik(config, port):
    offline = ["--global.checknewversion=false", "--global.sendanonymoususage=false"]
    return ["traefik", *offline, f"--entrypoints.web.address=127.0.0.1:{port}", f"--providers.file.filename={config}"]


@pytest.mark.parametrize(("proxy", "file"), [(nginx, "nginx.conf"), (traefik, "traefik.yml")])
def test_a_proxy_forwards_only_while_the_model_is_allowed(proxy, file, clinic, provider, start, tmp_path):
    port, text = free_port(), (ROOT / "examples/gateway" / file).read_text()
    for shipped, actual in {8460: clinic.port, 8080: port, 8000: provider.server_port}.items():
        text = text.replace(f":{shipped}", f":{actual}")
    (tmp_path / file).write_text(text.replace("REPLACE_WITH_TOKEN", clinic.token("check")))
    clinic.propose("authorize-model", "triage", "--scope", "environment=prod")
    clinic.propose("authorize-model", "other")
    wait_until(lambda: status_of(port, "/") == 200, start(*proxy(tmp_path / file, port)))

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
    assert clinic.run("status")[0]["stops"][0]["denied"] == 3
