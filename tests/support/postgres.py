"""Temporary PostgreSQL servers on loopback."""

import os
import shutil
import tempfile
from contextlib import ExitStack, contextmanager
from pathlib import Path

from .processes import run

# PostgreSQL refuses to run as root.
OWNER = "postgres" if os.geteuid() == 0 else None


def tool(name):
    """Finds one of PostgreSQL's programs, which Debian keeps off the PATH."""
    return max(Path("/usr/lib/postgresql").glob(f"*/bin/{name}"), default=name)


class Servers(ExitStack):
    """A primary and its standbys, which end with the block. Without a password they trust the user `althing`."""

    def __init__(self, password=""):
        super().__init__()
        self.password = password
        self.directory = Path(self.enter_context(tempfile.TemporaryDirectory()))
        if OWNER:
            shutil.chown(self.directory, OWNER)

    def run(self, name, *arguments):
        env = {"PATH": os.environ["PATH"], "PGHOST": "127.0.0.1", "PGUSER": "althing", "PGPASSWORD": self.password}
        return run(tool(name), *arguments, env=env, user=OWNER, cwd=self.directory)

    def start_primary(self, port, settings=""):
        """The settings are lines for postgresql.conf."""
        login = ["--auth=trust"]
        if self.password:
            (self.directory / "password").write_text(self.password)
            login = ["--auth=scram-sha-256", "--pwfile=password"]
        self.run("initdb", "--pgdata=primary", "--username=althing", "--encoding=UTF8", "--no-sync", *login)
        with (self.directory / "primary/postgresql.conf").open("a") as file:
            file.write(settings)
        self._start("primary", port)

    def start_standby(self, name, port, primary_port):
        source = f"port={primary_port} application_name={name}"
        self.run("pg_basebackup", "--pgdata", name, "--dbname", source, "--checkpoint=fast", "-R")
        self._start(name, port)

    def _start(self, name, port):
        options = f"-p {port} -c listen_addresses=127.0.0.1 -c unix_socket_directories="
        self.run("pg_ctl", "start", "--pgdata", name, "--log", f"{name}.log", "--options", options)
        self.callback(self.run, "pg_ctl", "stop", "--pgdata", name, "--mode=immediate")


@contextmanager
def database(port):
    """Starts one server, and yields its URL."""
    with Servers() as servers:
        servers.start_primary(port)
        yield f"postgres://althing@127.0.0.1:{port}/postgres"
