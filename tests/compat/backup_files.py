"""Makes a release write a backup, a restored installation and its caches. `test_backup_files.py` reads them."""

import shutil
from pathlib import Path

import tour
from history_files import row
from machine import RESUMED, WRITTEN, Machine, clock_at, free_port
from stop_files import save

JOURNALS = ".local/share/althing/keys/journal"
SNAPSHOTS = ".local/state/althing/snapshots"
EARLY = "did:example:early"


def found_alone(program: Path, home: Path, moment: str = WRITTEN) -> Machine:
    """Founds a group of only ada, which grants the model."""
    host = Machine(program, home, clock_at(moment))
    host.run("key new ada --algorithm ML-DSA-44")
    host.run("init --name Clinic --founder ada")
    tour.decide(host, f"authorize-model {tour.MODEL}")
    return host


def archive(program: Path, work: Path, saved: Path) -> None:
    """Only a backup is left of a host with a grant, a record and a token."""
    host = found_alone(program, work / "lost")
    spare = Machine(program, work / "spare")
    host.run(tour.RECORD, stdin=row("first", "kept", WRITTEN))
    (spare.home / "token").write_text(host.run("token create app --scope check")["secret"])
    host.run("backup ../spare/backup.tar.gz --with-keys")
    save(saved, spare=spare)


def unfinished_restore(program: Path, work: Path, saved: Path) -> None:
    """A restored host waits for its replica, which has a later revocation and the anchor of a lost record."""
    clock = clock_at(WRITTEN)
    host = Machine(program, work / "host", clock)
    replica = Machine(program, work / "replica", clock)
    port = free_port()
    tour.found(host, replica, f"--url http://127.0.0.1:{port}")
    tour.decide(host, f"authorize-model {tour.MODEL}")
    with host.serve(port=port) as server:
        replica.run(f"join {server.url}")
        replica.run("status")
        host.run(tour.RECORD, stdin=row("first", "kept", WRITTEN))
        host.run("backup ../backup.tar.gz --with-keys")

        host.run(tour.RECORD, stdin=row("lost", "kept", WRITTEN))
        host.run("records anchor --as ada")
        tour.decide(host, f"revoke-model {tour.MODEL}")
        replica.run(tour.CHECK, 3)

    # Without a pinned head or a newer journal, only the files of the restore can make the host wait.
    shutil.rmtree(host.home)
    host.home.mkdir()
    host.run("restore ../backup.tar.gz")
    save(saved, waiting=host, replica=replica)


def caches(program: Path, work: Path, saved: Path) -> None:
    """The ledger is long enough for a snapshot, and the signing journal for an index."""
    host = found_alone(program, work / "cached")
    host.run(f"propose authorize-agent {EARLY} --title Title")

    for number in range(12):
        tour.decide(host, f"authorize-agent did:example:agent-{number}")
    host.run("verify")
    assert any((host.home / SNAPSHOTS).glob("*/manifest"))

    host.run("propose authorize-agent did:example:filler --title Title")
    host.run(f"vote {EARLY} approve --out ballot.json --now {RESUMED}")
    while not any((host.home / JOURNALS).glob("*.index.json")):
        for decision in ("approve", "reject"):
            host.run(f"vote did:example:filler {decision} --out ../filler.json")
            (work / "filler.json").unlink()
    save(saved, cached=host)
