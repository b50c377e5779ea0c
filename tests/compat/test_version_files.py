"""What a release knew about each version's use still decides whether that version is down."""

from pathlib import Path

import pytest
import tour
from machine import WRITTEN, Machine, clock_at, fixtures_named, save
from test_attention_files import attention
from test_history_files import JANUARY
from test_lease_files import LATER, LEASES

MODEL = tour.VERSIONED_MODEL
APPROVE_CANARY = f"authorize-model {MODEL} --scope version=canary"


def start(host: Machine, version: str, code: int = 0) -> None:
    host.run(f"run {MODEL} --kind model --context version={version} -- /bin/true", code)


def call(host: Machine, version: str, request: str) -> None:
    host.run(f"record prediction --subject {MODEL} --context version={version}", stdin=f'{{"request":"{request}"}}\n')


def wrapped_canary(program: Path, work: Path, saved: Path) -> None:
    """A canary ran before and after another version went down. Only its last lease is left."""
    host = tour.found_alone(program, work / "wrapped")
    tour.decide(host, APPROVE_CANARY)
    start(host, "canary")
    tour.replace_a_running_version(host)

    host.env = clock_at(LATER)
    start(host, "canary")
    assert any(b"first_use" in lease.read_bytes() for lease in (host.home / LEASES).iterdir())
    save(saved, wrapped=host)


def called_canary(program: Path, work: Path, saved: Path) -> None:
    """A canary was called before and after another version went down."""
    host = tour.found_alone(program, work / "called", JANUARY)
    # Only a long log gets `uses.json`. Pruning January's file keeps the fixture small.
    host.run(f"record prediction --subject {tour.MODEL}", stdin='{"score":1}\n' * 5001)

    host.env = clock_at(WRITTEN)
    tour.decide(host, APPROVE_CANARY)
    call(host, "canary", "first")
    tour.replace_a_running_version(host)

    host.env = clock_at(LATER)
    call(host, "canary", "second")
    host.run("records prune --before 2025-02-01")
    host.run("status")
    assert "first_uses" in (host.home / tour.LEDGER / "records/uses.json").read_text()
    save(saved, called=host)


def refused_version(program: Path, work: Path, saved: Path) -> None:
    """A replaced version was refused, and erasable records name only its grant. Later, that outage is dismissed."""
    host = tour.found_alone(program, work / "refused")
    with host.serve("--erasable"):
        first = tour.decide(host, f"authorize-model {MODEL} --scope version=1")
        tour.decide(host, f"authorize-model {MODEL} --scope version=2 --replaces {first}")
    start(host, "1", code=3)
    save(saved, refused=host)

    host.run(f"leases --clear {first}")
    save(saved, dismissed=host)


restored = fixtures_named("versions")


@pytest.mark.parametrize("name", ["wrapped", "called"])
def test_a_canary_that_ran_before_an_outage_does_not_end_it(restored, name):
    assert "outage" in attention(restored(name))


@pytest.mark.parametrize(("name", "is_down"), [("refused", True), ("dismissed", False)])
def test_a_refused_version_is_down_unless_that_was_dismissed(restored, name, is_down):
    assert ("outage" in attention(restored(name))) == is_down
