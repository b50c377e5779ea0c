"""A plain `althing stop` in a group where some members still have the release."""

import os
from pathlib import Path

import pytest
import tour
from machine import Machine
from support.program import ALTHING as CURRENT
from test_stop_files import found_four

OLD = Path(os.environ["ALTHING_RELEASED"]) / "althing"
STOP = f"stop {tour.MODEL} --reason Incident"


@pytest.fixture(params=[OLD, CURRENT], ids=["old-host", "new-host"])
def members(request, tmp_path):
    """The host's member has two of the five votes. Only bea has the release."""
    programs = {"host": request.param, "bea": OLD, "cid": CURRENT, "dan": CURRENT}
    machines = [Machine(program, tmp_path / name) for name, program in programs.items()]
    port = found_four(machines)
    with machines[0].serve(port=port):
        yield machines


def votes_of(report):
    return {stop["proposal"] for stop in report["stops"]}


@pytest.mark.parametrize("is_old_first", [True, False], ids=["old-first", "new-first"])
def test_plain_stops_of_both_versions_freeze_together_and_a_majority_makes_that_last(members, is_old_first):
    _, bea, cid, dan = members
    first, second = (bea, cid) if is_old_first else (cid, bea)
    proposed = first.run(STOP, 3)
    joined = second.run(STOP)
    assert votes_of(joined) == votes_of(proposed)
    assert not joined["revoked"]
    assert [member.run(tour.CHECK, 3)["reason"] for member in members] == ["frozen"] * 4

    assert dan.run(STOP)["revoked"]
    assert [member.run(tour.CHECK, 3)["reason"] for member in members] == ["revoked"] * 4


def test_the_release_votes_on_a_restored_grant(members):
    host, bea, cid, dan = members
    grant = cid.run(tour.CHECK)["grant"]
    bea.run(f"{STOP} --revoke", 3)
    cid.run(STOP, 3)
    assert dan.run(STOP)["revoked"]

    vote = cid.run(f"propose renew {grant}")["proposal_id"]
    for member in (host, cid, bea):
        member.run(f"vote {vote} approve")
    assert bea.run(tour.CHECK)["grant"] == vote
