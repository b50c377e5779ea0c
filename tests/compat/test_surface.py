import re
from pathlib import Path

import pytest
import releases
import surface
import tour
from support.program import ALTHING, ROOT


@pytest.fixture(scope="module")
def current(tmp_path_factory):
    return surface.of(ALTHING, ROOT, tour.run(ALTHING, ROOT, tmp_path_factory.mktemp("tour")))


def test_every_release_has_its_archive():
    assert len(releases.names()) == 14


def test_every_release_has_a_host_and_no_part_that_the_tests_leave_out(release):
    tests = "".join(path.read_text() for path in Path(__file__).parent.glob("test_*.py"))
    opened = set(re.findall(r'(?:having|fixtures_named)\("([\w-]+)"\)', tests))
    assert releases.parts(release) - opened == {"host"}


def test_the_snapshot_still_holds(current):
    removed = surface.missing(surface.read(surface.PROGRAM), current)
    advice = "if that is intended, delete these lines from tests/golden/surface.txt, and consider an upgrade step"
    assert not removed, "\n".join([f"removed or changed; {advice}:", *removed])


def test_fields_may_be_added_or_filled_but_not_removed_or_retyped():
    released = set(surface.fields("json ", {"count": 1, "ended": None}))
    for answer, removed in [
        ({"count": 2, "ended": {"at": "noon"}, "new": True}, []),
        ({"count": 1, "ended_at": None}, ["json .ended"]),
        ({"count": "1", "ended": None}, ["json .count number"]),
    ]:
        assert surface.missing(released, set(surface.fields("json ", answer))) == removed
