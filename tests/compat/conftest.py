import pytest
from machine import RELEASES


@pytest.fixture(params=sorted(path.parent.name for path in RELEASES.glob("*/surface.txt")))
def release(request):
    """The directory with a release's fixtures."""
    return RELEASES / request.param
