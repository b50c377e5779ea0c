"""Asks an Althing ledger before a model or agent is called, and records what came of it."""

from __future__ import annotations

import asyncio
import functools
import inspect
import time
from collections.abc import Callable
from contextvars import ContextVar
from typing import Any, Literal, ParamSpec, TypeVar, cast
from urllib.parse import urlencode
from uuid import uuid4

from ._server import NotAllowed, Unreachable, ask
from ._spool import deliver, deliver_meanwhile, log, send, send_or_keep
from ._values import members

__all__ = ["Call", "NotAllowed", "NotRecorded", "Unreachable"]
__all__ += ["allowed", "audited", "deliver", "follow_up", "last_request"]

P = ParamSpec("P")
R = TypeVar("R")
_last_request: ContextVar[Any] = ContextVar("last_request", default=None)


class NotRecorded(Exception):
    """The lack of a record of something that was run. What came of it is its `result`."""

    def __init__(self, problem: Exception, result: Any) -> None:
        super().__init__(f"it was run, but not recorded: {problem}")
        self.result = result


class Call:
    """A call that is allowed before and recorded after. Its `result` is what came of it."""

    def __init__(self, subject: str, kind: str, context: dict[str, object], on_failure: str, **about: object) -> None:
        about |= {"tool": context.get("tool"), "model_version": context.get("version")}
        about = {name: value for name, value in about.items() if value is not None}
        self.request = about.setdefault("request", uuid4().hex)
        self.result: Any = None
        self.obligations: dict[str, Any] = {}
        """The limits that the group set, such as `max_amount`."""
        self._kind, self._on_failure = kind, on_failure
        self._question = [("subject", subject), *(("context", f"{key}={value}") for key, value in context.items())]
        # Written now, because the function may change its arguments.
        self._members = members(timestamp=time.time(), **about)
        self._problem: Unreachable | None = None
        _last_request.set(self.request)

    def __enter__(self) -> Call:
        try:
            answer = ask("GET", "/v1/check?" + urlencode([("kind", self._kind), *self._question]))
        except Unreachable as problem:
            if self._on_failure != "run":
                raise
            self._problem = problem
            return self
        if answer.get("allowed") is not True:
            raise NotAllowed(answer.get("sentence") or answer.get("detail"))
        self.obligations = answer["obligations"]
        deliver_meanwhile()
        return self

    def __exit__(self, _: object, error: BaseException | None, __: object) -> None:
        outcome = members(output=self.result) if error is None else members(error=type(error).__name__)
        what = "prediction" if self._kind == "model" else "action"
        target = f"/v1/records/{what}?" + urlencode([("input", "input"), *self._question])
        line = f"{{{self._members}, {outcome}}}"
        try:
            if self._on_failure == "raise":
                send(target, line)
            else:
                send_or_keep(target, line, self._problem)
        except Exception as problem:  # Whatever it is, the result must not be lost.
            if error is None:
                raise NotRecorded(problem, self.result) from problem
            log.error("A call that failed was not recorded: %s", problem)

    async def __aenter__(self) -> Call:
        return await asyncio.to_thread(self.__enter__)

    async def __aexit__(self, *error: Any) -> None:
        await asyncio.to_thread(self.__exit__, *error)


def allowed(
    subject: str,
    *,
    kind: str = "agent",
    request: object = None,
    person: object = None,
    on_failure: Literal["spool", "raise"] = "spool",
    **context: object,
) -> Call:
    """Allows a `with` block, or raises `NotAllowed` before it. No answer is a no.

    The context is what the group may have limited: `tool="refill"`, `max_amount=20`.
    If the server is lost during the block, "spool" keeps the record on disk, and "raise" raises `NotRecorded`.
    """
    return Call(subject, kind, context, "keep" if on_failure == "spool" else "raise", request=request, person=person)


def audited(
    subject: str,
    *,
    request: Callable[..., object] = lambda *_, **__: None,
    person: Callable[..., object] = lambda *_, **__: None,
    on_failure: Literal["spool", "raise"] = "spool",
    **context: object,
) -> Callable[[Callable[P, R]], Callable[P, R]]:
    """Has each call of a model allowed before, and recorded after with its answer and the hash of its arguments.

    `request` and `person` take the same arguments, and return the id of the request and the person that it is about.
    If the server does not answer, "spool" runs the function and keeps the record on disk, and "raise" does not run it.
    """

    def decorate(function: Callable[P, R]) -> Callable[P, R]:
        if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
            raise TypeError("expected a function that returns its answer, found one that yields it")
        signature = inspect.signature(function)

        def call(*args: P.args, **kwargs: P.kwargs) -> Call:
            arguments = signature.bind(*args, **kwargs).arguments
            arguments.pop("self", None)
            about = {"request": request(*args, **kwargs), "person": person(*args, **kwargs), "input": arguments}
            return Call(subject, "model", context, "run" if on_failure == "spool" else "raise", **about)

        @functools.wraps(function)
        async def run_async(*args: P.args, **kwargs: P.kwargs) -> Any:
            async with call(*args, **kwargs) as it:
                it.result = await cast(Any, function(*args, **kwargs))
            return it.result

        @functools.wraps(function)
        def run(*args: P.args, **kwargs: P.kwargs) -> R:
            with call(*args, **kwargs) as it:
                it.result = function(*args, **kwargs)
            return cast(R, it.result)

        return cast(Callable[P, R], run_async) if inspect.iscoroutinefunction(function) else run

    return decorate


def last_request() -> Any:
    """Returns the request of the last call in this thread or task, for `follow_up`."""
    return _last_request.get()


def follow_up(request: object, /, **what: object) -> None:
    """Records what became known about a request later: `outcome="recovered"`."""
    send_or_keep("/v1/records/follow-up", f"{{{members(timestamp=time.time(), about=request, **what)}}}")
