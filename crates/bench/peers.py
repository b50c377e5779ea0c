"""Records events as one would without Althing, and prints how many seconds it took.

    python3 peers.py sqlite|chain|logger each|once EVENTS NEW_FILE

`each` makes every event durable before the next, and `once` all of them at the end. The logger makes nothing durable.
"""

import hashlib
import json
import os
import sqlite3
import sys
import time
from datetime import datetime, timezone


def sqlite(path, how):
    """A row for each event, each in a transaction of its own or all in one."""
    database = sqlite3.connect(path, isolation_level=None if how == "each" else "DEFERRED")
    database.execute("PRAGMA journal_mode = WAL")
    database.execute("PRAGMA synchronous = FULL")
    database.execute("CREATE TABLE events (seq INTEGER PRIMARY KEY, event TEXT NOT NULL)")
    insert = "INSERT INTO events (event) VALUES (?)"
    return lambda event: database.execute(insert, (event,)), database.commit


def chain(path, how):
    """The least that is a chain: a line for each event with the hash of the line before, buffered."""
    kept = open(path, "w")
    previous = "0" * 64

    def append(event):
        nonlocal previous
        line = json.dumps({"event": json.loads(event), "previous": previous}, sort_keys=True)
        previous = hashlib.sha256(line.encode()).hexdigest()
        kept.write(line + "\n")
        if how == "each":
            sync()

    def sync():
        kept.flush()
        os.fsync(kept.fileno())

    return append, sync


def logger(path, _):
    """A hash-chained log of predictions: each line is dated, states its own hash, and is flushed."""
    file, previous, number = open(path, "wb"), "0" * 64, 0

    def append(event):
        nonlocal previous, number
        number += 1
        now = datetime.now(timezone.utc).isoformat(timespec="microseconds")
        entry = {"v": 1, "seq": number, "batch": [1, 1], "timestamp": now, "operation": "prediction",
                 "data": json.loads(event), "prev_hash": previous}
        covered = json.dumps(entry, sort_keys=True, separators=(",", ":"))
        previous = entry["entry_hash"] = hashlib.sha256(covered.encode()).hexdigest()
        file.write(json.dumps(entry, separators=(",", ":")).encode() + b"\n")
        file.flush()

    return append, file.close


_, peer, how, events, path = sys.argv
begun = time.perf_counter()
append, sync = {"sqlite": sqlite, "chain": chain, "logger": logger}[peer](path, how)
with open(events) as lines:
    for event in lines:
        append(event)
sync()
print(time.perf_counter() - begun)
