"""Threads for the requests of async calls.

The event loop's own pool belongs to the application. Sharing it would let a hung server hold up the application's name
lookups, and would deadlock if the application's threads all waited for a model.
"""

import asyncio
import concurrent.futures
from collections.abc import Callable
from concurrent.futures import Future
from contextvars import copy_context
from typing import Any, TypeVar

from ._per_process import PerProcess
from ._server import NotAllowed
from ._worker import log_failure

R = TypeVar("R")

MAX_THREADS = 64
"""Without a limit, a burst of calls would overload the server, and their checks would time out."""

_pools = PerProcess(lambda: concurrent.futures.ThreadPoolExecutor(MAX_THREADS, "althing"))
_unfinished: PerProcess[set[Future[Any]]] = PerProcess(set)


async def in_thread(work: Callable[..., R], *arguments: object) -> R:
    """As `asyncio.to_thread`, but a cancellation ends only the wait, so that it can't drop a record."""
    outcome: Future[R] = Future()
    outcome.set_running_or_notify_cancel()  # A running future can't be cancelled.
    unfinished = _unfinished.get()
    unfinished.add(outcome)
    outcome.add_done_callback(unfinished.discard)
    unclaimed = [work]

    def run() -> None:
        try:
            claimed = unclaimed.pop()
        except IndexError:  # A pool that fails to start a thread keeps the work in its queue all the same.
            return
        try:
            outcome.set_result(claimed(*arguments))
        except BaseException as error:
            outcome.set_exception(error)

    try:
        _pools.get().submit(copy_context().run, run)
    except RuntimeError:  # The interpreter is shutting down, or can start no more threads.
        run()

    try:
        return await asyncio.wrap_future(outcome)
    except asyncio.CancelledError:
        outcome.add_done_callback(_log_outcome)
        raise


def _log_outcome(outcome: Future[Any]) -> None:
    error = outcome.exception()
    if error and not isinstance(error, NotAllowed):
        log_failure("A cancelled call failed", error)


def wait_for_threads(seconds: float) -> None:
    concurrent.futures.wait(_unfinished.get().copy(), seconds)
