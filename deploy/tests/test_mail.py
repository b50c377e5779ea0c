"""Mail from the image, the package and the chart to an SMTP server that requires TLS and a login."""

import base64
import json
import subprocess
import sys
from contextlib import contextmanager
from email import message_from_bytes, policy
from pathlib import Path

import test_debian
import test_image
from containers import bind
from node import wait_for_server
from release import Member
from support.processes import background, output, run
from support.waiting import wait_until
from test_chart import SERVER, VALUES, found, inside, prepare
from test_debian import AS_SERVICE

container = test_image.container
machine = test_debian.machine

BOARD = "board@clinic.example"
USER = "althing@clinic.example"
PASSWORD = "pass wörd"


@contextmanager
def relay(scheme, port, tls, directory, enter=()):
    """Yields a function that returns the messages that have arrived."""
    maildir = directory / "maildir"
    server = [sys.executable, Path(__file__).with_name("smtp_server.py"), scheme, port, tls.chain, tls.key]
    with background(*enter, *server, USER, PASSWORD, maildir, stdout=subprocess.PIPE) as process:
        assert process.stdout.readline(), "the SMTP server has ended"
        yield lambda: [message_from_bytes(file.read_bytes(), policy=policy.default) for file in maildir.glob("new/*")]


def test_the_image_mails_over_implicit_tls_once_the_relay_is_up(container, tls, tmp_path):
    def althing(*arguments):
        return json.loads(container("althing", "--no-input", "--json", *arguments).finish().stdout)

    althing("key", "new", "clinic")
    althing("init", "--name", "Klinik Süd 東", "--founder", "clinic")
    althing("propose", "authorize-model", "triage", "--title", "Für die Notaufnahme")
    smtp = ["--mail", BOARD, "--smtp", f"smtps://{USER}@127.0.0.1"]
    env = {"ALTHING_SMTP_PASSWORD": PASSWORD, "ALTHING_CA_FILE": "/tmp/ca.crt"}
    server = container("althing", "serve", *smtp, env=env)
    (tmp_path / "trusted").mkdir()
    (tmp_path / "trusted/ca.crt").write_bytes(tls.ca.read_bytes())
    server.spec["mounts"].append(bind(tmp_path / "trusted", "/tmp"))

    with server:
        (failure,) = wait_until(lambda: althing("status")["mail_failures"])
        assert failure["address"] == BOARD
        assert "Connection refused" in failure["error"]
        with relay("smtps", 465, tls, tmp_path) as messages:
            wait_until(lambda: not althing("status")["mail_failures"])
        assert server.terminate() == 0

    (message,) = messages()
    assert (message["X-MailFrom"], message["X-RcptTo"]) == (USER, BOARD)
    assert message["Subject"].startswith("Klinik Süd 東: ")
    assert "Für die Notaufnahme" in message.get_content()
    assert PASSWORD not in server.log.read_text()


def test_the_service_mails_over_starttls_with_a_password_file(machine, tls, tmp_path):
    def shell(script):
        return output(machine.execute("sh", "-ec", script))

    def failures():
        return json.loads(machine.execute("sh", "-c", f"{AS_SERVICE} --json status").stdout)["mail_failures"]

    shell("dpkg --install /current.deb")
    shell(f"{AS_SERVICE} key new clinic")
    shell(f"{AS_SERVICE} init --name Clinic --founder clinic")
    shell(f"{AS_SERVICE} propose authorize-model scribe --title Scribe")

    etc = tmp_path / "root/etc"
    shell("install -D -m 640 -g althing /dev/null /etc/althing/smtp-password")
    (etc / "althing/smtp-password").write_text("outdated\n")
    (etc / "althing/ca.pem").write_bytes(tls.ca.read_bytes())
    smtp = f"--smtp smtp://{USER}@127.0.0.1 --smtp-password-file /etc/althing/smtp-password"
    with (etc / "default/althing").open("a") as default:
        default.write(f'SERVE_OPTIONS="--mail {BOARD} {smtp}"\nALTHING_CA_FILE=/etc/althing/ca.pem\n')

    pid = json.loads(run(*machine.runc, "state", machine.name))["pid"]
    with relay("smtp", 587, tls, tmp_path, enter=["nsenter", "--target", pid, "--net"]) as messages:
        shell("systemctl start althing")
        assert "was refused (535)" in wait_until(failures)[0]["error"]
        assert messages() == []

        (etc / "althing/smtp-password").write_bytes(f"\ufeff{PASSWORD}\r\n".encode())
        wait_until(lambda: not failures())

    (message,) = messages()
    assert message["X-RcptTo"] == BOARD
    assert "Scribe" in message.get_content()
    assert "NoNewPrivs:\t1" in shell("cat /proc/$(systemctl show --value --property MainPID althing)/status")


def test_the_chart_takes_the_password_from_a_secret(cluster, node, program, tls, tmp_path):
    clinic = Member(program, tmp_path, "clinic", tls.ca)
    founding = found(clinic, url="https://althing.althing.svc:8460")
    prepare(cluster, "althing", clinic, tls)
    cluster.kubectl("--namespace=althing", "create", "secret", "generic", "smtp", f"--from-literal=password={PASSWORD}")
    reference = {"secretKeyRef": {"name": "smtp", "key": "password"}}
    values = {
        "founding": founding.read_text(),
        "caConfigMap": "ca",
        "extraArgs": [f"--mail={BOARD}", f"--smtp=smtp://{USER}@127.0.0.1"],
        "extraEnv": [{"name": "ALTHING_SMTP_PASSWORD", "valueFrom": reference}],
    }
    cluster.install("althing", VALUES | values)
    pod = cluster.pod("althing", SERVER)

    # A kubelet resolves these, and its stand-in does not.
    for spec in pod["spec"]["initContainers"] + pod["spec"]["containers"]:
        for variable in spec["env"]:
            if source := variable.get("valueFrom", {}).get("secretKeyRef"):
                secret = cluster.get("althing", "secret", source["name"])
                variable["value"] = base64.b64decode(secret["data"][source["key"]]).decode()

    with relay("smtp", 587, tls, tmp_path) as messages, node.running(pod) as server:
        wait_for_server(pod, server)
        clinic.run("join", "https://127.0.0.1:8460", "--group", inside(server, "verify")["ledger"])
        clinic.run("propose", "authorize-model", "triage", "--title", "Triage")
        (message,) = wait_until(messages)
    assert "Triage" in message.get_content()
