"""A revocation that a member began with a release is offered to the next member who stops the model."""

from pathlib import Path

import tour
from machine import WRITTEN, Machine, clock_at, fixtures_named, save


def open_revocation(program: Path, work: Path, saved: Path) -> None:
    """Bea has voted to revoke the model's only grant by its id, which also takes ada's approval."""
    host = Machine(program, work / "host", clock_at(WRITTEN))
    for name in ("ada", "bea"):
        host.run(f"key new {name} --algorithm ML-DSA-44")
    host.run("init --name Clinics --founder ada --founder bea")
    grant = tour.decide(host, f"authorize-model {tour.MODEL}")
    revocation = host.run(f"propose revoke-model {tour.MODEL} --grant {grant} --title Unsafe --approve --as bea")
    assert revocation["status"] == "open"
    save(saved, host=host)


restored = fixtures_named("offers")


def test_an_incomplete_stop_offers_the_revocation_and_its_command_stops_the_model(restored):
    host = restored("host")
    (offer,) = host.run(f"stop {tour.MODEL} --revoke --reason Incident --as ada", 3)["other_stops"]
    assert offer["decides"]
    host.run(tour.CHECK)

    host.run(f"{offer['command'].removeprefix('althing ')} --as ada")
    assert host.run(tour.CHECK, 3)["reason"] == "revoked"
