"""Tells the caller's own exceptions from the failures of a request or of a conversion.

A signal handler or `gevent.Timeout` can raise an exception at any point. That is often a `TimeoutError`, which is also
what a silent server causes. Taking it for an outage, or for a value that can't be converted, would cancel the caller's
time limit. The latter would also record the hash of the value's `repr`.
"""

import errno
import time
import traceback
from collections.abc import Iterator
from contextlib import contextmanager
from types import FrameType


def reraise_if_callers(error: BaseException) -> None:
    """Call this first wherever errors are handled. Sockets have to be used under `socket_timeout`."""
    if _is_from_signal_handler(error) or (isinstance(error, TimeoutError) and error.errno is None):
        raise error
    # Some libraries wrap whatever interrupts them, as Pydantic does.
    if error.__cause__ and _is_from_signal_handler(error.__cause__):
        raise error.__cause__ from None


@contextmanager
def ignoring(*kinds: type[Exception]) -> Iterator[None]:
    """As `contextlib.suppress`, but the caller's own exceptions pass through."""
    try:
        yield
    except kinds as error:
        reraise_if_callers(error)


@contextmanager
def socket_timeout(seconds: float) -> Iterator[None]:
    """Marks the timeout of a socket that waits this long as a failure of the network, by giving it an `errno`."""
    started = time.monotonic()
    try:
        yield
    except TimeoutError as error:
        has_elapsed = time.monotonic() - started >= 0.9 * seconds  # An event loop's clock is coarser.
        if error.errno is None and has_elapsed and "timed out" in str(error) and not _is_from_signal_handler(error):
            raise TimeoutError(errno.ETIMEDOUT, "timed out") from error
        raise


def _is_from_signal_handler(error: BaseException) -> bool:
    frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
    # The first frame is the one that caught the error.
    return any(_is_signal_handler(frame) for frame in frames[1:])


def _is_signal_handler(frame: FrameType) -> bool:
    """A handler is passed the frame that it interrupts, as its last argument."""
    for value in frame.f_locals.values():
        argument = value[-1] if type(value) is tuple and value else value
        if type(argument) is FrameType and argument is frame.f_back:
            return True
    return False
