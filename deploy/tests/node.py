"""Stands in for a kubelet: runs the pods that the API server holds under runc, with their volumes and probes."""

import base64
import os
import ssl
from contextlib import ExitStack, closing, contextmanager
from http.client import HTTPConnection, HTTPSConnection
from subprocess import DEVNULL

from containers import Container, bind
from support.processes import output
from support.waiting import wait_until


def apply_fs_group(volume, group, is_read_only):
    """What a kubelet does at every start of a pod, unless fsGroupChangePolicy is set."""
    for path in [volume, *volume.rglob("*")]:
        if not path.is_symlink():
            os.chown(path, -1, group)
            added = (0o440 if is_read_only else 0o660) | (0o2110 if path.is_dir() else 0)
            path.chmod(path.stat().st_mode | added)


def project(volume, files, mode):
    """Writes a Secret or ConfigMap behind symbolic links, as a kubelet does."""
    (volume / "..version").mkdir()
    (volume / "..data").symlink_to("..version")
    for name, content in files.items():
        (volume / "..version" / name).write_bytes(content)
        (volume / "..version" / name).chmod(mode)
        (volume / name).symlink_to(f"..data/{name}")


def passes(container, probe, address="127.0.0.1"):
    request = container[probe]["httpGet"]
    (port,) = [port["containerPort"] for port in container["ports"] if port["name"] == request["port"]]
    if request["scheme"] == "HTTPS":
        # A kubelet sends no token, and does not verify the certificate.
        connection = HTTPSConnection(address, port, timeout=30, context=ssl._create_unverified_context())
    else:
        connection = HTTPConnection(address, port, timeout=30)
    try:
        with closing(connection):
            connection.request("GET", request["path"])
            return connection.getresponse().status == 200
    except OSError:
        return False


def is_ready(pod):
    return passes(pod["spec"]["containers"][0], "readinessProbe")


def wait_for_server(pod, container):
    wait_until(lambda: is_ready(pod) or not container.is_running())
    for probe in ("startupProbe", "livenessProbe", "readinessProbe"):
        # A kubelet uses the pod's first address, which may be of either family.
        for address in ("127.0.0.1", "::1"):
            assert passes(pod["spec"]["containers"][0], probe, address)


class Node:
    def __init__(self, directory, cluster, images):
        self.directory = directory
        self.cluster = cluster
        self.images = images

    def volume(self, pod, volume):
        metadata = pod["metadata"]
        is_read_only = "secret" in volume or "configMap" in volume
        if "persistentVolumeClaim" in volume:
            claim = self.cluster.get(metadata["namespace"], "pvc", volume["persistentVolumeClaim"]["claimName"])
            path = self.directory / claim["metadata"]["uid"]
            path.mkdir(0o755, exist_ok=True)
            (path / "lost+found").mkdir(0o700, exist_ok=True)
        else:
            path = self.directory / metadata["uid"] / volume["name"]
            path.mkdir(parents=True)
            path.chmod(0o777)
        if "secret" in volume:
            secret = self.cluster.get(metadata["namespace"], "secret", volume["secret"]["secretName"])
            files = {name: base64.b64decode(text) for name, text in secret["data"].items()}
            project(path, files, volume["secret"]["defaultMode"])
        if "configMap" in volume:
            config = self.cluster.get(metadata["namespace"], "configmap", volume["configMap"]["name"])
            files = {name: text.encode() for name, text in config.get("data", {}).items()}
            files |= {name: base64.b64decode(text) for name, text in config.get("binaryData", {}).items()}
            project(path, files, volume["configMap"]["defaultMode"])
        apply_fs_group(path, pod["spec"]["securityContext"]["fsGroup"], is_read_only)
        return path

    def container(self, pod, spec, volumes):
        image = self.images[spec["image"].split(":")[0]]
        security = pod["spec"]["securityContext"] | spec["securityContext"]
        assert security["readOnlyRootFilesystem"]
        mounts = [
            bind(volumes[mount["name"]], mount["mountPath"], not mount.get("readOnly"))
            for mount in spec.get("volumeMounts", [])
        ]
        resolver = self.directory / pod["metadata"]["uid"] / "resolv.conf"
        search = f"{pod['metadata']['namespace']}.svc.cluster.local svc.cluster.local cluster.local"
        resolver.write_text(f"nameserver 127.0.0.1\nsearch {search}\noptions ndots:5\n")
        return Container(
            self.directory,
            image,
            (spec.get("command") or image.config["Entrypoint"]) + spec.get("args", []),
            user=(security["runAsUser"], security["runAsGroup"]),
            groups=[security["fsGroup"]],
            env={variable["name"]: variable["value"] for variable in spec.get("env", [])},
            mounts=[*mounts, bind(resolver, "/etc/resolv.conf")],
            hostname=pod["metadata"]["name"],
        )

    @contextmanager
    def running(self, pod, attached=None):
        """Runs a pod's init containers, and yields its one container. `attached` is the input of `kubectl attach`."""
        assert "fsGroupChangePolicy" not in pod["spec"]["securityContext"]
        volumes = {volume["name"]: self.volume(pod, volume) for volume in pod["spec"]["volumes"]}
        with ExitStack() as sidecars:
            for spec in pod["spec"]["initContainers"]:
                container = self.container(pod, spec, volumes)
                if spec.get("restartPolicy") == "Always":
                    sidecars.enter_context(container)
                else:
                    output(container.finish(attached if spec.get("stdin") else DEVNULL))

            (spec,) = pod["spec"]["containers"]
            with self.container(pod, spec, volumes) as container:
                yield container
