"""The image and the static program, under runc with a read-only root."""

import errno
import json
import os
import socket
import urllib.request
from datetime import UTC, datetime
from pathlib import Path

import pytest
from containers import Container, Image, bind
from release import VERSION, Certificate, Member
from support.processes import output
from support.waiting import wait_until


def test_both_programs_start_as_the_images_own_user(image, tmp_path):
    assert image.config["User"] == "65532:65532"
    for program in ("althing", "althing-cluster"):
        assert VERSION in output(Container(tmp_path, image, [program, "--version"]).finish()).split()


@pytest.fixture
def container(image, tmp_path):
    """Makes containers that share a new volume, and run as a user that the image does not know."""
    # An engine gives a new volume the owner and the mode of the image's directory.
    volume = tmp_path / "volume"
    volume.mkdir()
    original = (image.root / "var/lib/althing").stat()
    os.chown(volume, original.st_uid, original.st_gid)
    volume.chmod(original.st_mode)
    # It also provides this file, without which a cluster node does not start.
    resolver = tmp_path / "resolv.conf"
    resolver.write_text("nameserver 127.0.0.1\n")
    mounts = [bind(volume, "/var/lib/althing", is_writable=True), bind(resolver, "/etc/resolv.conf")]
    return lambda *command, env=None: Container(tmp_path, image, command, user=(1000730000, 0), env=env, mounts=mounts)


def test_an_arbitrary_user_founds_and_serves_a_group(container):
    def althing(*arguments):
        return container("althing", "--no-input", *arguments).finish()

    def check():
        return container("althing", "check", "triage", env={"ALTHING_URL": "http://127.0.0.1:8460"}).finish()

    output(althing("key", "new", "clinic"))
    output(althing("init", "--name", "Clinic", "--founder", "clinic"))
    with container("althing", "serve") as server:
        wait_until(lambda: check().returncode == 3)
        output(althing("propose", "authorize-model", "triage", "--title", "Test", "--approve"))
        output(check())
        assert server.terminate() == 0


# How a kernel without IPv6 answers.
NO_IPV6 = {
    "defaultAction": "SCMP_ACT_ALLOW",
    "syscalls": [
        {
            "names": ["socket"],
            "args": [{"index": 0, "op": "SCMP_CMP_EQ", "value": socket.AF_INET6}],
            "action": "SCMP_ACT_ERRNO",
            "errnoRet": errno.EAFNOSUPPORT,
        }
    ],
}


@pytest.fixture
def ipv6_only_by_default():
    """Some systems keep IPv4 clients off IPv6 sockets. The setting belongs to the tests' own network."""
    setting = Path("/proc/sys/net/ipv6/bindv6only")
    setting.write_text("1")
    yield
    setting.write_text("0")


@pytest.mark.usefixtures("ipv6_only_by_default")
@pytest.mark.parametrize("has_ipv6", [True, False])
def test_the_charts_address_serves_every_family_that_the_machine_has(has_ipv6, container):
    def answers(host):
        try:
            with urllib.request.urlopen(f"http://{host}:8460/v1/check?kind=model&subject=triage") as response:
                return json.load(response)["reason"] == "no-grant"
        except urllib.error.URLError as error:
            if isinstance(error.reason, ConnectionRefusedError):
                return False
            raise

    output(container("althing", "key", "new", "clinic").finish())
    output(container("althing", "--no-input", "init", "--name", "Clinic", "--founder", "clinic").finish())
    server = container("althing", "serve", "--listen=[::]:8460", "--insecure", "--access=open", "--log=debug")
    if not has_ipv6:
        server.spec["linux"]["seccomp"] = NO_IPV6
    with server:
        wait_until(lambda: not server.is_running() or answers("127.0.0.1"))
        assert answers("127.0.0.1")
        assert answers("[::1]") == has_ipv6

        # Without a token, only a client on the loopback address may record.
        record = urllib.request.Request(
            "http://127.0.0.1:8460/v1/records/prediction?subject=triage",
            json.dumps({"timestamp": datetime.now(UTC).isoformat()}).encode(),
            {"Content-Type": "application/json"},
        )
        urllib.request.urlopen(record).close()
        assert server.terminate() == 0
    assert "127.0.0.1:" in server.log.read_text()
    assert "::ffff:" not in server.log.read_text()


def test_the_wrapper_obeys_sigterm_while_it_hashes_as_pid_1(container, tmp_path):
    weights = tmp_path / "volume/weights"
    weights.touch()
    os.truncate(weights, 1 << 42)
    command = ["althing", "run", "triage", "--artifact=/var/lib/althing/weights", "--", "althing", "--version"]
    with container(*command, env={"ALTHING_URL": "http://127.0.0.1:8460"}) as wrapper:
        wait_until(lambda: any(file.name == "weights" for file in wrapper.open_files()))
        assert wrapper.terminate() == 143


def test_an_arbitrary_user_runs_a_cluster_node(container):
    output(container("althing-cluster", "init", "/var/lib/althing/trial", "--nodes", "1").finish())
    node = "/var/lib/althing/trial/node1"
    with container("althing-cluster", "run", node) as running:
        wait_until(lambda: '"has_quorum":true' in running.execute("althing-cluster", "status", node, "--json").stdout)


RESOLVER = {"resolv.conf": "nameserver 127.0.0.1\nsearch cluster.local\noptions ndots:5\n"}


@pytest.mark.parametrize(
    ("files", "resolves"),
    [
        (RESOLVER, True),
        ({"hosts": "127.0.0.1 althing.althing.svc\n"}, True),
        # A program that obeyed this would look for another glibc's module, and never ask the DNS server.
        (RESOLVER | {"nsswitch.conf": "hosts: resolve [UNAVAIL=return] dns\n"}, True),
        ({}, False),
    ],
)
def test_names_resolve_in_an_empty_root(files, resolves, program, dns, tmp_path):
    tls = Certificate(tmp_path, "althing.althing.svc")
    clinic = Member(program, tmp_path, "clinic", tls.ca)
    clinic.run("init", "--name", "Clinic", "--founder", "clinic")
    clinic.propose("authorize-model", "triage")
    token = clinic.run("token", "create", "pipeline", "--scope", "check")["secret"]
    root = tmp_path / "root"
    (root / "etc").mkdir(parents=True)
    for name, text in files.items():
        (root / "etc" / name).write_text(text)

    check = Container(
        tmp_path,
        Image(root, {"User": "4711:4711", "Env": []}),
        ["/althing", "--json", "check", "triage"],
        env={"ALTHING_URL": "https://althing.althing.svc:8460", "ALTHING_TOKEN": token, "ALTHING_CA_FILE": "/ca.crt"},
        mounts=[bind(program, "/althing"), bind(tls.ca, "/ca.crt")],
    )
    with clinic.serving("--tls-cert", tls.chain, "--tls-key", tls.key, "--access", "tokens"):
        result = check.finish()
    if resolves:
        assert json.loads(output(result))["allowed"] is True
    else:
        assert result.returncode == 1
        assert "lookup" in result.stdout
