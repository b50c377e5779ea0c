"""Containers under runc. They share the tests' network, which has only loopback."""

import json
import subprocess
import uuid
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from support.processes import attempt, run


@dataclass
class Image:
    root: Path
    config: dict

    @classmethod
    def load(cls, archive, directory):
        """Reads an OCI archive the way that it would reach a registry."""
        run("skopeo", "--insecure-policy", "copy", f"oci-archive:{archive}", f"oci:{directory}/layout:image")
        run("umoci", "unpack", "--image", f"{directory}/layout:image", directory / "bundle")
        config = json.loads(run("skopeo", "inspect", "--config", f"oci-archive:{archive}"))["config"]
        return cls(directory / "bundle/rootfs", config)


def bind(source, destination, is_writable=False):
    options = ["bind", "rw" if is_writable else "ro"]
    return {"type": "bind", "source": str(source), "destination": destination, "options": options}


def filesystem(kind, destination, *options):
    return {"type": kind, "source": kind, "destination": destination, "options": list(options)}


class Container:
    """By default it has a read-only root, no capabilities, and the image's user and environment."""

    def __init__(self, directory, image, command, *, user=None, groups=(), env=None, mounts=(), hostname="container"):
        self.name = f"althing-test-{uuid.uuid4().hex[:12]}"
        self.bundle = directory / self.name
        self.log = self.bundle / "log"
        self.runc = ["runc", "--root", self.bundle / "state"]
        uid, gid = user or map(int, image.config["User"].split(":"))
        variables = dict(variable.split("=", 1) for variable in image.config["Env"]) | (env or {})
        self.spec = {
            "ociVersion": "1.0.2",
            "root": {"path": str(image.root), "readonly": True},
            "hostname": hostname,
            "process": {
                "args": list(command),
                "cwd": "/",
                "env": [f"{name}={value}" for name, value in variables.items()],
                "user": {"uid": uid, "gid": gid, "additionalGids": list(groups)},
                "capabilities": {},
                "noNewPrivileges": True,
            },
            "mounts": [filesystem("proc", "/proc"), filesystem("tmpfs", "/dev", "mode=755"), *mounts],
            "linux": {
                "namespaces": [{"type": kind} for kind in ("pid", "ipc", "uts", "mount")],
                "readonlyPaths": ["/proc/sys", "/proc/sysrq-trigger"],
            },
        }

    def command(self):
        self.bundle.mkdir()
        (self.bundle / "config.json").write_text(json.dumps(self.spec))
        return [*self.runc, "run", "--bundle", self.bundle, self.name]

    def finish(self, stdin=subprocess.DEVNULL):
        return attempt(*self.command(), stdin=stdin)

    def __enter__(self):
        command = self.command()
        with self.log.open("w") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        return self

    def __exit__(self, *_):
        attempt(*self.runc, "delete", "--force", self.name)
        self.process.wait()
        print(self.log.read_text())

    def is_running(self):
        return self.process.poll() is None

    def processes(self):
        """The directories in /proc of the container's processes. There are none until it has started."""
        pids = json.loads(attempt(*self.runc, "ps", "--format=json", self.name).stdout or "[]")
        return [Path(f"/proc/{pid}") for pid in pids or []]

    def programs(self):
        return [(process / "comm").read_text().strip() for process in self.processes()]

    def open_files(self):
        files = []
        for process in self.processes():
            with suppress(FileNotFoundError):
                files += [link.readlink() for link in (process / "fd").iterdir()]
        return files

    def exec_command(self, *command):
        return [*self.runc, "exec", self.name, *command]

    def execute(self, *command):
        return attempt(*self.exec_command(*command), stdin=subprocess.DEVNULL)

    def terminate(self):
        run(*self.runc, "kill", self.name, "TERM")
        return self.process.wait(120)
