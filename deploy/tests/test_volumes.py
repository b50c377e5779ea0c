"""A volume whose file server gives every file one owner, as an EFS access point or a squashing NFS export does."""

import json
import os
import socket
import subprocess

import pytest
from containers import Container, bind
from support.processes import attempt, output
from support.waiting import wait_until

# The user `nobody`, whom NFS uses too.
OWNER = 65534


@pytest.fixture
def exported(tmp_path):
    directory = tmp_path / "exported"
    directory.mkdir(0o700)
    os.chown(directory, OWNER, OWNER)
    return directory


@pytest.fixture
def mapped(exported, tmp_path):
    """SSHFS leaves access to its server, as NFS does, and this server does everything as one user."""
    mount = tmp_path / "mapped"
    mount.mkdir()
    near, far = socket.socketpair()
    identity = {"user": OWNER, "group": OWNER, "extra_groups": []}
    client = ["sshfs", "-f", "-o", "passive,allow_other,dir_cache=no", ":", mount]
    with (
        subprocess.Popen(["/usr/lib/openssh/sftp-server"], stdin=far, stdout=far, cwd=exported, **identity) as server,
        subprocess.Popen(client, stdin=near, stdout=near) as sshfs,
    ):
        near.close()
        far.close()
        try:
            wait_until(mount.is_mount)
            yield mount
        finally:
            attempt("umount", "--lazy", mount)
            sshfs.kill()
            server.kill()


def althing(image, volume, *arguments, user=None):
    mounts = [bind(volume, "/var/lib/althing", is_writable=True)]
    return Container(volume.parent, image, ["althing", "--no-input", *arguments], user=user, mounts=mounts)


def found(image, volume):
    output(althing(image, volume, "key", "new", "clinic").finish())
    output(althing(image, volume, "init", "--name", "Clinic", "--founder", "clinic").finish())


def test_a_server_works_on_a_volume_that_maps_owners(image, mapped, exported):
    found(image, mapped)
    with althing(image, mapped, "serve") as server:

        def inside(*arguments):
            return json.loads(output(server.execute("althing", "--json", "--no-input", *arguments)))

        wait_until(lambda: not server.is_running() or "8460" in server.log.read_text())
        inside("token", "create", "models", "--scope", "record")
        inside("propose", "authorize-model", "triage", "--title", "Test", "--approve")
        assert inside("check", "triage")["allowed"]
        inside("propose", "revoke-model", "triage", "--title", "Test", "--approve")
        wait_until(lambda: inside("status")["confirmations"][0]["members"][0]["outcome"] == "nothing-running")
        assert server.terminate() == 0

    assert {path.lstat().st_uid for path in exported.rglob("*")} == {OWNER}
    assert (exported / "keys/clinic.pem").stat().st_mode & 0o777 == 0o600


def test_a_snapshot_on_such_a_volume_is_used(image, mapped, exported):
    found(image, mapped)
    for number in range(12):
        proposal = ["propose", "authorize-model", f"model-{number}", "--title", "Test", "--approve"]
        output(althing(image, mapped, *proposal).finish())
    output(althing(image, mapped, "verify").finish())
    (manifest,) = exported.glob("state/snapshots/*/manifest*")

    # A command that distrusts the snapshot replays the ledger, and writes a new one.
    written = manifest.stat().st_mtime_ns
    output(althing(image, mapped, "check", "model-0").finish())
    assert manifest.stat().st_mtime_ns == written


def test_on_an_ordinary_volume_another_user_may_not_create_a_private_file(image, tmp_path):
    volume = tmp_path / "volume"
    volume.mkdir()
    os.chown(volume, 65532, 65532)
    found(image, volume)
    for path in [volume, volume / "ledger", *(volume / "ledger").rglob("*")]:
        path.chmod(path.stat().st_mode | (0o077 if path.is_dir() else 0o066))

    create = ["token", "create", "models", "--scope", "record"]
    other = althing(image, volume, "--state=/var/lib/althing/other", *create, user=(1000, 1000)).finish()
    assert "this ledger belongs to the user with id 65532" in " ".join(other.stderr.split())
    assert [path for path in (volume / "ledger").rglob("*.tmp") if path.stat().st_uid == 1000] == []
