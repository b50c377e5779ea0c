"""Runs the commands of docs/guides/postgresql.md against a primary and two standbys, which stand in for db1 to db3.

    ALTHING=target/debug/althing python3 tests/manual/postgresql_guide.py

The program needs the feature `postgres`. The servers are local, so it connects without TLS.
"""

import os
import secrets
import tempfile
from pathlib import Path

from support.ports import free_port
from support.postgres import Servers
from support.program import ROOT

from examples import BLOCK, Reader, program

GUIDE = ROOT / "docs/guides/postgresql.md"
PASSWORD = secrets.token_hex()


def follow(directory, db1, db2, db3):
    with Reader(directory, program()) as reader:
        reader.stand_ins = {
            "--host db1": f"--host 127.0.0.1 --port {db1}",
            "--final": "--final --keys lab",
            "db1": f"127.0.0.1:{db1}",
            "db2": f"127.0.0.1:{db2}",
            "db3": f"127.0.0.1:{db3}",
        }
        reader.run(f"echo {PASSWORD} > db-password")
        # The existing ledger that the guide moves.
        reader.run("althing key new lab --keys lab && althing init --name Labs --founder lab --keys lab")
        reader.follow(GUIDE)
        reader.run("cmp althing-ledger/ledger/*.jsonl new-ledger/ledger/*.jsonl")


def main():
    db1, db2, db3 = free_port(), free_port(), free_port()
    (settings,) = [block["body"] for block in BLOCK.finditer(GUIDE.read_text()) if block["info"] == "text"]
    with Servers(PASSWORD) as servers, tempfile.TemporaryDirectory() as client:
        servers.start_primary(db1, settings)
        servers.start_standby("s1", db2, db1)
        servers.start_standby("s2", db3, db1)
        follow(Path(client), db1, db2, db3)
        query = "SELECT sync_state FROM pg_stat_replication"
        states = servers.run("psql", "--port", db1, "--tuples-only", "--command", query, "postgres").split()
        assert states == ["quorum", "quorum"], f"the guide's settings leave the standbys {states}"
    print(f"ok      {os.path.relpath(GUIDE)}")


if __name__ == "__main__":
    main()
