"""The votes that a release's plain `stop` has opened end a grant when they should, and no sooner."""

from pathlib import Path

import tour
from machine import WRITTEN, Machine, clock_at, fixtures_named, save
from support.waiting import wait_until
from test_stop_files import found_small

STOP = f"stop {tour.MODEL} --reason Incident"


def pending_votes(program: Path, work: Path, saved: Path) -> None:
    """With the host down, bea stops the model. That is enough to freeze it, but not to revoke it."""
    clock = clock_at(WRITTEN)
    host = Machine(program, work / "host", clock)
    bea = Machine(program, work / "bea", clock)
    with host.serve(port=found_small({"ada": host, "bea": bea})):
        host.run(f"propose authorize-model {tour.MODEL} --title Title --approve")
        bea.run(f"vote {tour.MODEL} approve")
    bea.run(STOP, 3)
    assert bea.run(tour.CHECK, 3)["reason"] == "frozen"
    save(saved, host=host, bea=bea)


def after_a_release(program: Path, work: Path, saved: Path) -> None:
    """Ada voted to revoke the model. Then the group approved a new version, and bea alone stopped the model."""
    host = Machine(program, work / "released", clock_at(WRITTEN))
    for name in ("ada", "bea"):
        host.run(f"key new {name} --algorithm ML-DSA-44")
    host.run("init --name Clinics --founder ada --founder bea")
    tour.decide(host, f"authorize-model {tour.MODEL} --scope version=1")
    host.run(f"propose revoke-model {tour.MODEL} --title Unsafe --approve --as ada")
    tour.decide(host, f"authorize-model {tour.MODEL} --scope version=2")
    assert not host.run(f"{STOP} --as bea")["revoked"]
    save(saved, released=host)


restored = fixtures_named("revocations")


def test_both_votes_of_a_pending_stop_reach_the_host_where_one_more_member_makes_it_last(restored):
    host = restored("host")
    bea = restored("bea")
    assert bea.run(f"{tour.CHECK} --offline", 3)["reason"] == "frozen"

    with host.serve(port=bea.port_in("host.json")):
        wait_until(lambda: bea.run("status") and host.attempt(tour.CHECK).returncode == 3, "the freeze")
    (revocation,) = host.run("proposal list --status open")["proposals"]
    assert revocation["approve_weight"] == 1
    assert host.run(STOP)["revoked"]


def test_an_approval_after_a_release_does_not_extend_to_the_revocation_from_before_it(restored):
    host = restored("released")
    check = f"check {tour.MODEL} --kind model --context version=2"
    host.run("status --as bea")
    assert host.run(check, 3)["reason"] == "frozen"

    assert host.run(f"{STOP} --as ada")["revoked"]
    assert host.run(check, 3)["reason"] == "revoked"
