"""Asks an Althing ledger before a model or agent is called, and records what came of it."""

from __future__ import annotations

import asyncio
import functools
import inspect
import sys
import time
from collections.abc import Callable, Coroutine, Iterator
from contextlib import aclosing, closing, contextmanager, suppress
from contextvars import ContextVar
from typing import Any, Literal, ParamSpec, TypeVar, cast
from uuid import uuid4

from ._arrays import hash_arrays
from ._artifacts import FILES_HINT, artifact, has_hashed_files, with_layout
from ._call_records import CallRecord
from ._context import resolve_functions, with_named_persons
from ._follow_ups import record_follow_up
from ._inputs import Input
from ._interruptions import reraise_if_callers
from ._lifecycle import init_ledger, use_ledger
from ._pool import in_thread
from ._question import Question
from ._retry import deliver_later
from ._server import NotAllowed, TokenRejected, Unreachable
from ._slow_calls import RunningCall
from ._spool import Refused, deliver, log
from ._streams import Watch, guarded, is_stream
from ._summaries import summarize_array
from ._transcripts import Transcript
from ._values import as_name, member, members
from ._waiting import WouldBlock, until_decided, until_decided_async, without_blocking
from ._warnings import warn_if_slow
from ._worker import CLOSE_TIMEOUT, Job, hand_over, is_early_end, log_failure

__all__ = ["Call", "NotAllowed", "NotRecorded", "Unreachable"]
__all__ += ["allowed", "audited", "deliver", "follow_up", "last_request", "summarize_array"]
__all__ += ["artifact", "hash_arrays", "init_ledger", "last_record_hash", "use_ledger"]

P = ParamSpec("P")
R = TypeVar("R")
_last_request: ContextVar[Any] = ContextVar("last_request", default=None)
# A list, because a call may be recorded on another thread, whose context is a copy.
_last_hashes: ContextVar[list[str | None]] = ContextVar("last_hashes")


class NotRecorded(Exception):
    """A call ran, but its record is not in the log. What came of it is its `result`.

    The record waits in the spool, unless the message says that saving it failed too.
    """

    def __init__(self, problem: Exception, result: Any) -> None:
        super().__init__(f"it was run, but not recorded: {problem}")
        self.result = result
        self._problem = str(problem)

    def __reduce__(self) -> tuple[Any, ...]:
        """A pool pickles its workers' exceptions, and breaks on one that it can't rebuild."""
        return type(self), (Exception(self._problem), self.result), vars(self)


class Call:
    """A call that is allowed before and recorded after. Its `result` is what came of it."""

    def __init__(self, subject: str, kind: str, context: dict[str, object], on_failure: str, **about: object) -> None:
        context = with_named_persons(context)
        about |= {"tool": context.get("tool"), "model_version": context.get("version")}
        about |= {name: as_name(about.get(name)) for name in ("person", "request")}
        about = {name: value for name, value in about.items() if value is not None}
        self.request = about.setdefault("request", uuid4().hex)
        self.result: Any = None
        self.obligations: dict[str, Any] = {}
        """The limits that the group set, such as `max_amount`."""
        self._kind = kind
        self._waits = on_failure != "raise"
        self._may_block = True
        self._raising = (TokenRejected,) if self._waits else (Unreachable, Refused)
        """The problems with its record that the caller hears of, although the record is safe on disk."""
        self._question = Question(subject, kind, with_layout(context))
        self._has_hashed_files = has_hashed_files(context)
        self._running: RunningCall
        self._record: CallRecord
        self._record_as: Callable[[Any], object] | None = None
        self._is_pending = False
        # Written now, because the function may change its arguments.
        arguments = ""
        self._conversion_seconds = 0.0
        self._is_input_complete = True
        if "input" in about:
            given = about.pop("input")
            snapshot = given if isinstance(given, Input) else Input(subject, given)
            arguments = member("input", snapshot.json)
            if snapshot.has_large_values:
                about["input_form"] = "array_bytes"
            self._is_input_complete = snapshot.is_complete
            self._conversion_seconds = snapshot.seconds
        self._members = ", ".join(filter(None, [members(**about), arguments]))
        self._has_input = arguments.startswith('"input":')  # Of a long one, only the hash is sent.
        self._hashes: list[str | None] = [None]
        _last_request.set(self.request)
        _last_hashes.set(self._hashes)

    @property
    def record_hash(self) -> str | None:
        """The hash of the call's record; `None` until the call ends, and if the record was spooled."""
        return self._hashes[0]

    def __enter__(self) -> Call:
        with self._entering():
            if not self._waits:
                self._begin()
            elif self._may_block:
                until_decided(self._begin)
            else:
                without_blocking(self._begin)
        return self

    @contextmanager
    def _entering(self) -> Iterator[None]:
        """If the caller is interrupted or cancelled here, no exit follows, and the lease must not stay."""
        self._record = CallRecord(self, str(self.request))
        self._running = RunningCall(self._question, self._record)
        try:
            yield
        except BaseException:
            self._running.abandon()
            raise

    def _begin(self) -> None:
        try:
            self.obligations = self._question.admit()
        except Unreachable:  # This is no denial to count.
            raise
        except NotAllowed as denial:
            self._question.count_denial()
            if self._question.is_denied_for_files and not self._has_hashed_files:
                raise NotAllowed(f"{denial} {FILES_HINT}") from None
            raise
        self._record.begin(self._target(), f"{self._question.start.fields}, {self._members}")
        self._running.begin()

    def __exit__(self, _: object, error: BaseException | None, __: object) -> None:
        self._running.end()
        if isinstance(error, GeneratorExit):
            self._end_early(error).wait(CLOSE_TIMEOUT)
        elif error is None and self._is_pending:
            self._running.release_later()
        else:
            self._finish(error)

    def _finish(self, error: BaseException | None) -> None:
        try:
            self._running.release()
        finally:
            self._record_outcome(error)

    def _record_outcome(self, error: BaseException | None) -> None:
        if error is not None:
            self._record_failure(error)
            return
        converting_since = time.thread_time()
        try:
            outcome = members(output=self._convert(self.result))
        except BaseException as interruption:  # The caller gets this instead of the result.
            self._record_failure(interruption)
            raise
        self._conversion_seconds += time.thread_time() - converting_since
        self._send(outcome, None)
        warn_if_slow(self._question.subject, self._conversion_seconds, self._running.seconds)

    def _record_failure(self, error: BaseException) -> None:
        failure = type(error).__name__
        self._send(members(error=failure), failure)

    def _end_early(self, error: BaseException) -> Job:
        return hand_over(lambda: self._finish(error), str(self.request))

    def _convert(self, value: object) -> object:
        try:
            return self._record_as(value) if self._record_as else value
        except Exception as error:  # Keep the result, but don't record what `record_as` was meant to leave out.
            reraise_if_callers(error)
            log.exception("record_as failed")
            return {"record_as_error": type(error).__name__}

    def _returning(self, result: Any) -> Any:
        """Takes a function's result. A stream or coroutine is recorded when it ends."""
        if inspect.iscoroutine(result):  # Decorators hide `async def`, as on the methods of `AsyncOpenAI`.
            self._is_pending = True
            self._record.close()  # The model has not run yet.
            return self._awaiting(result)
        if not is_stream(result):
            self.result = result
            return result
        self._is_pending = True
        watch = Watch(self._question)
        return guarded(result, watch, Transcript(str(self.request), self._convert, self._send, watch.hold))

    async def _awaiting(self, coroutine: Coroutine[Any, Any, Any]) -> Any:
        """Checks again, because the model runs only now, which can be long after the call."""
        self._is_pending = False
        with closing(coroutine):
            async with self:
                return self._returning(await coroutine)

    def _target(self) -> str:
        what = "prediction" if self._kind == "model" else "action"
        target = f"/v1/records/{what}?{self._question.query}{self._question.start.parameters}"
        if self._has_input:  # Naming a field that is missing would mark the record.
            target += "&input=input"
        if not self._is_input_complete:
            # No line has this field, so the server adds the mark `missing-field`. The hash and verdict stay the same.
            target += "&input=unread_content"
        if isinstance(self.request, str):  # Otherwise, the server takes an id with spaces for a prompt.
            target += "&request=request"
        return target

    def _send(self, outcome: str, failure: str | None) -> None:
        """`failure` names the exception that ended the call, which a problem with its record must not replace."""
        try:
            self._hashes[0] = self._record.send(outcome, self._raising) or self._hashes[0]
        except Exception as problem:  # Whatever it is, the result must not be lost.
            reraise_if_callers(problem)
            if failure is None:
                raise NotRecorded(problem, self.result) from problem
            log_failure(f"A call that ended with {failure} was not recorded", problem)

    async def __aenter__(self) -> Call:
        with self._entering():
            if self._waits:
                await until_decided_async(self._begin)
            else:
                await in_thread(self._begin)
        return self

    async def __aexit__(self, *details: Any) -> None:
        error = details[1]
        self._running.end()
        if is_early_end(error):
            await self._end_early(error).wait_async(error)
        elif error is None and self._is_pending:
            self._running.release_later()
        else:
            await in_thread(self._finish, error)


def allowed(
    subject: str,
    *,
    kind: str = "agent",
    request: object = None,
    person: object = None,
    on_failure: Literal["wait", "raise", "spool"] = "wait",
    **context: object,
) -> Call:
    """Allows a `with` block, or raises `NotAllowed` before it. No answer is a no.

    An agent may act under its own grant or under a delegation.
    The context is what the group may have limited: `tool="refill"`, `max_amount=20`.
    `on_failure` is as for `audited`, and "spool" means "wait".
    A function in place of a value is called without arguments.
    """
    about = resolve_functions({"request": request, "person": person})
    return Call(subject, kind, resolve_functions(context), on_failure, **about)


def audited(
    subject: str,
    *,
    request: Callable[..., object] = lambda *_, **__: None,
    person: Callable[..., object] = lambda *_, **__: None,
    on_failure: Literal["wait", "raise"] = "wait",
    record_as: Callable[[Any], object] | None = None,
    input_as: Callable[[Any], object] | None = None,
    **context: object,
) -> Callable[[Callable[P, R]], Callable[P, R]]:
    """Has each call of a model allowed before, and recorded after with its answer and the hash of its arguments.

    `request` and `person` take the same arguments, and return the id of the request and the person that it is about.
    A value of the context, such as `version`, can be such a function too.
    If the group has approved particular files, name them with `artifact=althing.artifact(PATH)`.
    No call runs without a yes. If the server does not answer, "wait" keeps asking for up to ten seconds, and "raise"
    raises `Unreachable` at once. A record that the server does not take is kept on disk, and "raise" then also raises
    `NotRecorded`. Streams are cut with `NotAllowed` when the model is revoked, or 30 seconds after the last answer.
    `record_as` turns a result, or each chunk of a stream, into what is recorded: for example `summarize_array`.
    `input_as` turns each argument into what is hashed. Large arrays and frames are hashed by their bytes without it.
    If the content of an argument can't be hashed, a warning is logged once and the record is marked `missing-field`.
    """
    if on_failure not in ("wait", "raise"):
        raise ValueError(
            f'on_failure: expected "wait" or "raise", found {on_failure!r}. No model runs unchecked. To keep running '
            "while a server is down, make a replica on this machine with `althing join`, and pass its directory to "
            "althing_ledger.use_ledger."
        )
    if record_as is not None and not callable(record_as):  # Any keyword can be a context key.
        context["record_as"], record_as = record_as, None
    if input_as is not None and not callable(input_as):
        context["input_as"], input_as = input_as, None
    deliver_later()  # A service that was restarted during an outage may now sit idle.

    def decorate(function: Callable[P, R]) -> Callable[P, R]:
        signature = _signature(function)
        returns_coroutine = inspect.iscoroutinefunction(inspect.unwrap(function))

        def call(*args: P.args, **kwargs: P.kwargs) -> Call:
            arguments = signature.bind(*args, **kwargs).arguments
            arguments.pop("self", None)
            about = {"request": request(*args, **kwargs), "person": person(*args, **kwargs)}
            about["input"] = Input(subject, arguments, input_as)
            resolved = resolve_functions(context, *args, **kwargs)
            audited_call = Call(subject, "model", resolved, on_failure, **about)
            audited_call._record_as = record_as
            return audited_call

        @functools.wraps(function)
        async def run_async(*args: P.args, **kwargs: P.kwargs) -> Any:
            async with call(*args, **kwargs) as current:
                return current._returning(await cast(Any, function(*args, **kwargs)))

        @functools.wraps(function)
        def run(*args: P.args, **kwargs: P.kwargs) -> Any:
            nonlocal returns_coroutine
            current = call(*args, **kwargs)
            # A plain function can hide an `async def`. Its coroutine then does the waiting, which spares the loop.
            current._may_block = not (returns_coroutine and _is_in_event_loop())
            try:
                with current:
                    result = function(*args, **kwargs)
                    returns_coroutine = inspect.iscoroutine(result)
                    return current._returning(result)
            except WouldBlock:
                return run_async(*args, **kwargs)

        # Web frameworks inspect a function to decide whether it streams, so a generator must stay one.
        @functools.wraps(function)
        def generate(*args: P.args, **kwargs: P.kwargs) -> Any:
            with closing(run(*args, **kwargs)) as stream:
                return (yield from stream)

        @functools.wraps(function)
        async def generate_async(*args: P.args, **kwargs: P.kwargs) -> Any:
            async with call(*args, **kwargs) as current:
                stream = current._returning(function(*args, **kwargs))
            async with aclosing(stream):
                with suppress(StopAsyncIteration):
                    chunk = await anext(stream)
                    while True:
                        try:
                            sent = yield chunk
                        except Exception as thrown:
                            chunk = await stream.athrow(thrown)
                        else:
                            chunk = await stream.asend(sent)

        if inspect.isasyncgenfunction(function):
            return cast(Callable[P, R], generate_async)
        if inspect.iscoroutinefunction(function):
            return cast(Callable[P, R], run_async)
        return generate if inspect.isgeneratorfunction(function) else run

    return decorate


def _is_in_event_loop() -> bool:
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        return False
    return True


def _signature(function: Callable[..., object]) -> inspect.Signature:
    if sys.version_info >= (3, 14):
        from annotationlib import Format

        # An annotation may name a type that is imported only for type checkers, or defined further down.
        return inspect.signature(function, annotation_format=Format.FORWARDREF)
    return inspect.signature(function)


def last_request() -> Any:
    """Returns the request of the last call in this thread or task, for `follow_up`."""
    return _last_request.get()


def last_record_hash() -> str | None:
    """Returns the hash of the record of the last call in this thread or task. See `Call.record_hash`."""
    return _last_hashes.get([None])[0]


def follow_up(request: object, /, **what: object) -> None:
    """Records what became known about a request later: `outcome="recovered"`."""
    about = as_name(request)
    record_follow_up(str(about), f"{{{members(timestamp=time.time(), about=about, **what)}}}")
