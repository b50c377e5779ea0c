"""Runs the commands of docs/guides/postgresql.md against a primary and two standbys, which stand in for db1 to db3.

    ALTHING=target/debug/althing python3 tests/manual/postgresql_guide.py

The program needs the feature `postgres`. The servers are local, so it connects without TLS.
"""

import os
import secrets
import shutil
import subprocess
import tempfile
from contextlib import contextmanager
from pathlib import Path

from examples import BLOCK, ROOT, Reader, free_port, program

GUIDE = ROOT / "docs/guides/postgresql.md"
PASSWORD = secrets.token_hex()
# A server refuses to run as root.
OWNER = "postgres" if os.geteuid() == 0 else None


def postgres(name, *arguments):
    """Runs one of the server's programs, which Debian keeps off the PATH."""
    debian = sorted(Path("/usr/lib/postgresql").glob("*/bin"), reverse=True)
    path = os.pathsep.join([*map(str, debian), os.environ["PATH"]])
    environment = {"PATH": path, "PGHOST": "127.0.0.1", "PGUSER": "althing", "PGPASSWORD": PASSWORD}
    return subprocess.check_output([name, *arguments], env=environment, user=OWNER, cwd="/", text=True)


@contextmanager
def running(data, port):
    options = f"-p {port} -c listen_addresses=127.0.0.1 -c unix_socket_directories="
    postgres("pg_ctl", "start", "--pgdata", data, "--log", data / "log", "--options", options)
    try:
        yield
    finally:
        postgres("pg_ctl", "stop", "--pgdata", data, "--mode=immediate")


def primary(directory, port):
    """A server with the settings that the guide shows."""
    data = directory / "primary"
    password = directory / "password"
    password.write_text(PASSWORD)
    postgres("initdb", "--pgdata", data, "--username=althing", "--auth=scram-sha-256", "--pwfile", password)
    (settings,) = [block["body"] for block in BLOCK.finditer(GUIDE.read_text()) if block["info"] == "text"]
    with (data / "postgresql.conf").open("a") as file:
        file.write(settings)
    return running(data, port)


def standby(directory, name, port, primary_port):
    source = f"port={primary_port} application_name={name}"
    postgres("pg_basebackup", "--pgdata", directory / name, "--dbname", source, "--checkpoint=fast", "-R")
    return running(directory / name, port)


def follow(directory, db1, db2, db3):
    with Reader(directory, program()) as reader:
        reader.stand_ins = {
            "--host db1": f"--host 127.0.0.1 --port {db1}",
            "db1": f"127.0.0.1:{db1}",
            "db2": f"127.0.0.1:{db2}",
            "db3": f"127.0.0.1:{db3}",
        }
        reader.run(f"echo {PASSWORD} > db-password")
        # The existing ledger that the guide moves.
        reader.run("althing key new lab --keys lab && althing init --name Labs --founder lab --keys lab")
        reader.follow(GUIDE)
        reader.run("cmp althing-ledger/ledger/*.jsonl exported/ledger/*.jsonl")


def main():
    db1, db2, db3 = free_port(), free_port(), free_port()
    with tempfile.TemporaryDirectory() as servers, tempfile.TemporaryDirectory() as client:
        data = Path(servers)
        if OWNER:
            shutil.chown(data, OWNER)
        with primary(data, db1), standby(data, "s1", db2, db1), standby(data, "s2", db3, db1):
            follow(Path(client), db1, db2, db3)
            query = "SELECT sync_state FROM pg_stat_replication"
            states = postgres("psql", "--port", db1, "--tuples-only", "--command", query, "postgres").split()
            assert states == ["quorum", "quorum"], f"the guide's settings leave the standbys {states}"
    print(f"ok      {os.path.relpath(GUIDE)}")


if __name__ == "__main__":
    main()
