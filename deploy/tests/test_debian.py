"""The package's life on Debian, in a container that systemd runs."""

import json

import pytest
from containers import Container, Image, bind, filesystem
from release import DEBIAN_ROOT, VERSION, released
from support.processes import output, run
from support.waiting import wait_until

# What systemd needs to switch users and to sandbox a service.
CAPABILITIES = [
    f"CAP_{name}"
    for name in ("CHOWN", "DAC_OVERRIDE", "FOWNER", "KILL", "SETGID", "SETPCAP", "SETUID", "SYS_ADMIN", "SYS_CHROOT")
]
AS_SERVICE = (
    "runuser -u althing -- env ALTHING_LEDGER=/var/lib/althing/ledger ALTHING_KEYS=/var/lib/althing/keys "
    "ALTHING_STATE=/var/lib/althing/state althing --no-input"
)


def earlier_package(directory):
    """The same package with a lower version, and a file that the upgrade has to remove."""
    run("dpkg-deb", "--raw-extract", released("*.deb"), directory / "earlier")
    control = directory / "earlier/DEBIAN/control"
    control.write_text(control.read_text().replace(f"Version: {VERSION}", f"Version: {VERSION}~earlier"))
    (directory / "earlier/usr/share/doc/althing/earlier").touch()
    run("dpkg-deb", "-Znone", "--build", directory / "earlier", directory / "earlier.deb")
    return directory / "earlier.deb"


@pytest.fixture
def machine(tmp_path):
    root = tmp_path / "root"
    root.mkdir()
    run("tar", "-xf", DEBIAN_ROOT, "-C", root)
    mounts = [
        filesystem("sysfs", "/sys", "ro"),
        filesystem("cgroup", "/sys/fs/cgroup", "rw"),
        filesystem("tmpfs", "/run", "mode=755"),
        bind(earlier_package(tmp_path), "/earlier.deb"),
        bind(released("*.deb"), "/current.deb"),
    ]
    debian = Image(root, {"User": "0:0", "Env": ["PATH=/usr/sbin:/usr/bin", "container=runc"]})
    container = Container(tmp_path, debian, ["/lib/systemd/systemd", "--unit=basic.target"], mounts=mounts)
    container.spec["root"]["readonly"] = False
    container.spec["process"]["capabilities"] = dict.fromkeys(("bounding", "effective", "permitted"), CAPABILITIES)
    container.spec["linux"]["namespaces"] += [{"type": "cgroup"}, {"type": "network"}]
    with container:
        wait_until(lambda: container.execute("systemctl", "is-active", "basic.target").returncode == 0)
        yield container
        print(container.execute("journalctl", "--unit=althing").stdout)


def test_the_package_is_installed_upgraded_and_removed(machine):
    def shell(script):
        return output(machine.execute("sh", "-ec", script)).strip()

    def succeeds(script):
        return machine.execute("sh", "-ec", script).returncode == 0

    def server_pid():
        return int(shell("systemctl show --value --property MainPID althing"))

    def wait_until_allowed():
        url = "http://127.0.0.1:8461/v1/check?subject=triage"
        ask = f"busybox wget -qO- --header 'Authorization: Bearer {token}' '{url}'"
        wait_until(lambda: succeeds(ask))
        assert json.loads(shell(ask))["allowed"] is True

    shell("dpkg --install /earlier.deb")
    assert server_pid() == 0
    shell(f"{AS_SERVICE} key new clinic")
    shell(f"{AS_SERVICE} init --name Clinic --founder clinic")
    shell(f"{AS_SERVICE} propose authorize-model triage --title Test --approve")
    token = json.loads(shell(f"{AS_SERVICE} --json token create models --scope check"))["secret"]
    shell("echo 'SERVE_OPTIONS=--listen 127.0.0.1:8461' >>/etc/default/althing")
    shell("systemctl enable --now althing")
    wait_until_allowed()
    first = server_pid()
    assert shell(f"stat -c %U /proc/{first}") == "althing"

    shell("dpkg --install /current.deb")
    wait_until_allowed()
    assert server_pid() not in (0, first)
    assert shell("dpkg-query --show althing").split() == ["althing", VERSION]
    assert shell("dpkg --verify althing").split() == ["??5??????", "c", "/etc/default/althing"]
    assert not succeeds("test -e /usr/share/doc/althing/earlier")

    last = server_pid()
    shell("dpkg --remove althing")
    assert not succeeds(f"test -e /proc/{last} || test -e /usr/bin/althing")
    shell("test -e /etc/default/althing")

    assert "Keeping /var/lib/althing" in shell("dpkg --purge althing")
    assert shell("find /etc /usr -name '*althing*'") == ""
    shell("dpkg --install /current.deb")
    assert server_pid() == 0
    shell(f"{AS_SERVICE} verify")
    shell(f"{AS_SERVICE} check triage")
