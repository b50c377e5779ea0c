"""PostgreSQL servers, which start from a copy of one template because `initdb` takes seconds."""

import os
import shutil
import subprocess
from pathlib import Path
from typing import Any

import processes
from network import LOOPBACK, Address
from processes import SetupError, wait_for

# Shared memory in files goes away with the seed's directory, even after SIGKILL.
SETTINGS = f"""
listen_addresses = '{LOOPBACK}'
unix_socket_directories = ''
dynamic_shared_memory_type = mmap
fsync = off
autovacuum = off
shared_buffers = 8MB
"""


def _program(name: str) -> str:
    installed = sorted(Path("/usr/lib/postgresql").glob(f"*/bin/{name}"))
    found = str(installed[-1]) if installed else shutil.which(name)
    if found is None:
        raise SetupError(f"PostgreSQL's program {name} is not installed")
    return found


def _as_owner() -> dict[str, Any]:
    """Options for `subprocess`. PostgreSQL refuses to run as root."""
    user = {"user": "nobody", "group": "nogroup", "extra_groups": []} if os.geteuid() == 0 else {}
    return {"cwd": "/", "start_new_session": True, **user}


def _make_directory(directory: Path) -> None:
    directory.mkdir(mode=0o700)
    if os.geteuid() == 0:
        shutil.chown(directory, "nobody", "nogroup")


def make_template(directory: Path) -> None:
    _make_directory(directory)
    options = ["--no-sync", "--auth=trust", "--username=althing", "--wal-segsize=1", "--no-locale", "--encoding=UTF8"]
    subprocess.run([_program("initdb"), *options, directory], check=True, stdout=subprocess.DEVNULL, **_as_owner())
    with (directory / "postgresql.conf").open("a") as settings:
        settings.write(SETTINGS)


class Database:
    def __init__(self, template: Path, directory: Path, address: Address, log: Path) -> None:
        self.address = address
        self._directory = directory
        self._log = log
        self._options: list[str] = []
        self._process: subprocess.Popen[bytes] | None = None
        self.is_replaced = False
        _make_directory(directory)
        subprocess.run(["cp", "-a", f"{template}/.", directory], check=True)

    def follow(self, primary: "Database") -> None:
        """Makes this a synchronous standby, so that a failover loses nothing. Neither may have started yet."""
        (self._directory / "standby.signal").touch()
        self._options = ["-c", f"primary_conninfo=host={LOOPBACK} port={primary.address.private} user=althing"]
        primary._options = ["-c", "synchronous_standby_names=*"]

    def start(self) -> None:
        command = [_program("postgres"), "-D", str(self._directory), "-p", str(self.address.private), *self._options]
        with self._log.open("a") as log:
            self._process = subprocess.Popen(command, stdout=log, stderr=log, **_as_owner())
        wait_for("PostgreSQL to start", lambda: self.ask("SELECT true") == "t", 0.15)

    def _pids(self) -> list[int]:
        """The main process, and then its children."""
        if self._process is None or self._process.poll() is not None:
            return []
        return processes.family(self._process.pid)

    def pause(self) -> None:
        # The main process goes first, so that it starts no further one.
        processes.pause(self._pids()[:1])
        processes.pause(self._pids())

    def kill(self) -> None:
        if self._process is not None and self._pids():
            self.pause()
            processes.kill(self._pids())
            self._process.wait()
            self._remove_shared_memory()

    def heal(self) -> None:
        """A primary that was replaced must not come back as a second one."""
        if self.is_replaced:
            self.kill()
        elif self._pids():
            processes.resume(self._pids())
        else:
            self.start()

    def hold_write_lock(self) -> int:
        """Starts a client that takes the ledger's advisory lock and keeps it. Returns that client's process id."""
        client = subprocess.Popen(self._client(), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        assert client.stdin and client.stdout
        print("SELECT 'locked', pg_advisory_lock(hashtextextended('althing turn althing', 0));", file=client.stdin)
        client.stdin.flush()
        if not client.stdout.readline().startswith("locked"):
            raise SetupError("the advisory lock was not taken")
        self._lock_holder = client  # Its input has to stay open.
        return client.pid

    def _remove_shared_memory(self) -> None:
        """A killed server leaves a System V segment behind. Line 7 of its lock file has the key and the id."""
        lock = self._directory / "postmaster.pid"
        lines = lock.read_text().splitlines() if lock.exists() else []
        if len(lines) >= 7 and lines[6].strip():
            subprocess.run(["ipcrm", "--shmem-id", lines[6].split()[1]], check=False)

    def _client(self) -> list[str]:
        url = f"postgres://althing@{LOOPBACK}:{self.address.private}/postgres?connect_timeout=10"
        return [_program("psql"), "--no-psqlrc", "--quiet", "--no-align", "--tuples-only", url]

    def ask(self, query: str) -> str:
        return subprocess.run([*self._client(), "--command", query], capture_output=True, text=True).stdout.strip()
