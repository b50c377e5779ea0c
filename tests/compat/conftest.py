import pytest
import releases


@pytest.fixture(params=releases.names())
def release(request):
    """The commit of each release."""
    return request.param
