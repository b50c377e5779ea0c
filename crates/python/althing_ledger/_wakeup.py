"""Wakes a background thread, also from a finalizer."""

from queue import Empty, SimpleQueue


class Wakeup:
    """An event for one waiting thread, which clears it.

    `threading.Event` takes a lock both to set and to wait, so a finalizer that ran in the waiting thread would
    deadlock. `SimpleQueue` is reentrant.
    """

    def __init__(self) -> None:
        self._calls: SimpleQueue[None] = SimpleQueue()

    def set(self) -> None:
        if self._calls.empty():
            self._calls.put(None)

    def wait(self, seconds: float) -> bool:
        """Returns whether it was set before the time was up."""
        try:
            self._calls.get(timeout=seconds)
        except Empty:
            return False
        return True
