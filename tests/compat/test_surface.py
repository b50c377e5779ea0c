import pytest
import surface
import tour
from machine import CURRENT, ROOT


@pytest.fixture(scope="module")
def current(tmp_path_factory):
    return surface.of(CURRENT, ROOT, tour.run(CURRENT, ROOT, tmp_path_factory.mktemp("tour")))


def test_nothing_released_is_removed(release, current):
    removed = surface.missing((release / "surface.txt").read_text().splitlines(), current)
    assert not removed, "removed or changed:\n" + "\n".join(removed)


def test_fields_may_be_added_or_filled_but_not_removed_or_retyped():
    released = set(surface.fields("json ", {"count": 1, "ended": None}))
    for answer, removed in [
        ({"count": 2, "ended": {"at": "noon"}, "new": True}, []),
        ({"count": 1, "ended_at": None}, ["json .ended"]),
        ({"count": "1", "ended": None}, ["json .count number"]),
    ]:
        assert surface.missing(released, set(surface.fields("json ", answer))) == removed
