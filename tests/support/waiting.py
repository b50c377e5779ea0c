"""Waits for a condition, so that no test depends on the speed of the machine."""

import time

TIMEOUT_SECONDS = 180


def wait_until(condition, what="a condition", *, process=None, timeout=TIMEOUT_SECONDS, interval=0.1):
    """Returns the condition's first true result. Fails early if `process`, which should bring it about, has exited."""
    deadline = time.monotonic() + timeout
    while not (result := condition()):
        if process is not None:
            assert process.poll() is None, f"{process.args} exited with {process.returncode}; waited for: {what}"
        assert time.monotonic() < deadline, f"timed out after {timeout} s; waited for: {what}"
        time.sleep(interval)
    return result
