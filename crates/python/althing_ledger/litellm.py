"""A callback for the LiteLLM proxy: `callbacks: althing_ledger.litellm.callback` under `litellm_settings`.

It checks the deployment that routing chose, and every other model in the request that goes to the provider. The name in
a client's request says nothing about aliases, pools and fallbacks.
"""

import asyncio
import os
import re
from collections.abc import AsyncGenerator, AsyncIterable, Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass, field
from datetime import datetime
from functools import partial
from importlib import import_module
from importlib.util import find_spec
from typing import Any
from urllib.parse import unquote

from ._call_records import CallRecord
from ._leases import Hold
from ._model_names import deployments_in, erases_model, named_models, parsed
from ._pool import in_thread
from ._question import Question, UnknownSubject
from ._server import NotAllowed, Unreachable
from ._streams import Watch, close_async
from ._values import members
from ._waiting import until_decided_async
from ._worker import hand_over

__all__ = ["callback"]

# Imported by name, so that the package type-checks without its optional dependencies.
_fastapi: Any = import_module("fastapi")
_httpx: Any = import_module("httpx")
_litellm: Any = import_module("litellm")
_CustomLogger: Any = import_module("litellm.integrations.custom_logger").CustomLogger

_PREFIXES = {getattr(provider, "value", provider) for provider in _litellm.provider_list} | {"responses"}
_CHOSEN, _ALLOWED = "althing_model", "althing_allowed"

# Parts of the call types whose models are chosen in a file, a session or a stored object, or that bypass the router.
_UNCHECKABLE: tuple[str, ...] = ("create_batch", "pass_through", "passthrough", "realtime", "websocket")
_UNCHECKABLE += ("run_thread", "create_run", "video_remix", "video_edit", "video_extension", "model_list")

# Parts of the call types that start a job at the provider, and the job's name in `ALTHING_UNCHECKED`. A job outlives
# the request and this process, and its end shows only if a client polls for it.
_JOBS = {
    "video_generation": "video_generation",
    "create_fine_tuning_job": "fine_tuning",
    "vector_store_file_create": "indexing",  # The provider runs an embedding model over the documents.
    "ingest": "indexing",
}

# Words in the call types that are about earlier work or stored objects, and run no model. Deleting is the only way to
# cancel some jobs.
_CANCELLATIONS = re.compile(r"(^a?|_)(cancel|delete)(_|$)")
_POLLS = re.compile(r"(^a?|_)(get|list|retrieve|video_status|video_content|file_content)(_|$)")

# Words in the call types that need no model, because they are about stored objects or about tools on other servers.
# Every other call has to name one, including kinds that don't exist yet.
_WITHOUT_MODEL = re.compile(
    r"(^a?|_)(file|container|vector_store|skill|agent|assistants|thread|message|eval|character|ingest"
    r"|search|sandbox|code|mcp)(_|$)"
)

_LOGGING_WAIT = 3.0
"""Seconds that LiteLLM gets to log an ended stream with its token counts, before it is recorded without them."""

_gemini_call: ContextVar[Any] = ContextVar("gemini_call", default=None)


@dataclass
class _Use:
    """One attempt of a call. LiteLLM's copies of the call's details share it."""

    model: str
    is_recorded: bool = False
    record: CallRecord | None = None
    holds: list[Hold] = field(default_factory=list)

    def begin_record(self, details: dict[str, Any]) -> CallRecord:
        """From now on, the attempt is recorded even if LiteLLM never logs it, or the proxy is killed."""
        if not self.record:
            question = details[_ALLOWED][self.model][0]
            about = {"request": details.get("litellm_call_id"), "model": self.model}
            # The provider may use these too, as a fallback or a tool.
            if others := [name for name in details[_ALLOWED] if not _is_same(name, self.model)]:
                about["other_models"] = others
            target = f"/v1/records/prediction?{question.query}{question.start.parameters}"
            self.record = CallRecord(self, str(about["request"]))
            self.record.begin(target, f"{question.start.fields}, {members(**about)}")
        return self.record

    def withdraw(self) -> None:
        """LiteLLM can pass one attempt through its hooks several times, and only the last pass counts."""
        if self.record and not self.is_recorded:
            self.record.close()
            self.record = None

    def send(self, record: CallRecord, outcome: str) -> None:
        _release(self.holds)
        record.send(outcome)


def _release(holds: list[Hold]) -> None:
    for hold in holds:
        hold.release()


def _call_type(request: object) -> str:
    """The kind of call as LiteLLM's own logger knows it, which a client cannot set."""
    call_type = getattr(parsed(request).get("litellm_logging_obj"), "call_type", "")
    return str(getattr(call_type, "value", call_type))


def _is_cancellation(request: object) -> bool:
    return bool(_CANCELLATIONS.search(_call_type(request)))


def _is_poll(request: object) -> bool:
    return bool(_POLLS.search(_call_type(request)))


def _has_option(request: object, name: str) -> bool:
    parts = (parsed(request), parsed(parsed(request).get("extra_body")))
    return any(value for part in parts for key, value in part.items() if str(key).lower() == name)


def _job_of(request: object, call_type: object) -> str | None:
    """The kind of job that a call would leave running at the provider, as `ALTHING_UNCHECKED` names it."""
    # LiteLLM gives its deployment hook no call type for some routes.
    name = str(getattr(call_type, "value", call_type) or _call_type(request))
    for part, job in _JOBS.items():
        if part in name:
            return job
    if "vector_store_create" in name and _has_option(request, "file_ids"):
        return "indexing"
    # For images, the same name chooses the picture's background.
    if _has_option(request, "background") and "image" not in name + _call_type(request):
        return "background"
    return None


def _is_always_background(deployment: Mapping[str, object]) -> bool:
    """Manus and Bedrock's asynchronous route answer every call with the id of a job."""
    model = str(deployment.get("model"))
    return "async_invoke/" in model or "manus" in (model.partition("/")[0], deployment.get("custom_llm_provider"))


def _spellings(model: str) -> list[str]:
    """The name with each number of provider prefixes removed. Some, such as `openai`, are also publishers."""
    prefix, slash, rest = model.partition("/")
    return [model, *_spellings(rest)] if slash and prefix in _PREFIXES else [model]


def _without_providers(model: str) -> str:
    return _spellings(model)[-1]


def _is_same(one: str, other: str) -> bool:
    """Whether two names differ only in a prefix, which LiteLLM adds or removes for some providers."""
    one, other = f"/{_without_providers(one)}", f"/{_without_providers(other)}"
    return one.endswith(other) or other.endswith(one)


def _is_configured(model: str, model_id: object) -> bool:
    """Whether the operator gave this `model_id` to the model, as for a Bedrock inference profile."""
    router = import_module("litellm.proxy.proxy_server").llm_router
    deployments = [deployment["litellm_params"] for deployment in (router and router.get_model_list()) or []]
    return any(params.get("model_id") == model_id and _is_same(params["model"], model) for params in deployments)


def _model_behind(deployment: Mapping[str, Any], requested: str) -> str | None:
    """The model that a deployment would run. LiteLLM 1.117 fills in a wildcard only after it has filtered the pool.

    For a wildcard this is a guess, because an alias or a fallback may have replaced the name that was requested.
    """
    model: str = deployment["litellm_params"]["model"]
    if "*" not in model:
        return model
    pattern = re.escape(str(deployment.get("model_name"))).replace(r"\*", "(.*)")
    match = re.fullmatch(pattern, requested)
    if not match or len(match.groups()) != model.count("*"):
        return None
    parts = iter(match.groups())
    return re.sub(r"\*", lambda _: next(parts), model)


def _pairs(variable: str) -> dict[str, str]:
    pairs = [pair.partition("=") for pair in os.environ.get(variable, "").split(",") if pair.strip()]
    found = {key.strip(): value.strip() for key, _, value in pairs}
    if len(found) != len(pairs) or not all(found) or not all(found.values()):
        raise ValueError(f"{variable}: expected KEY=VALUE pairs with distinct keys, separated by commas")
    return found


def _client_error(denial: NotAllowed, model: str) -> Any:
    if isinstance(denial, Unreachable):
        return _litellm.ServiceUnavailableError(str(denial), llm_provider="althing", model=model)
    response = _httpx.Response(403, request=_httpx.Request("GET", "/v1/check"))
    return _litellm.PermissionDeniedError(str(denial), llm_provider="althing", model=model, response=response)


@contextmanager
def _denial_for_client(model: str) -> Iterator[None]:
    try:
        yield
    except NotAllowed as denial:
        raise _client_error(denial, model) from None


def _calls_of_attempt(call: Any, model: object) -> list[Any]:
    """LiteLLM translates a Gemini request for another provider by making a second call inside the first."""
    if "generate_content" in str(call.call_type):
        _gemini_call.set(call)
    elif outer := _gemini_call.get():
        use = outer.model_call_details.get(_CHOSEN)
        if use and _is_same(use.model, str(model)):
            return [call, outer]
    return [call]


def _note(calls: list[Any], allowed: dict[str, list[Question]], use: _Use | None) -> None:
    for call in calls:
        if previous := call.model_call_details.get(_CHOSEN):
            previous.withdraw()
        call.model_call_details.update({_ALLOWED: allowed, _CHOSEN: use})


async def _close(stream: object) -> None:
    """Closes every layer: many of LiteLLM's wrappers do not forward a close, so the provider would keep generating."""
    layers = [stream]
    for layer in layers:
        # Each wrapper has its own name for its source, and a generator holds it only in a variable.
        frame = getattr(layer, "ag_frame", None)
        held = frame.f_locals if frame else getattr(layer, "__dict__", {})
        inner = [value for value in held.values() if isinstance(value, (AsyncIterable, _httpx.Response))]
        layers += [found for found in inner if not any(found is known for known in layers)]
    for layer in layers:
        with suppress(Exception):
            await close_async(layer)


def _unrecorded(details: dict[str, Any]) -> _Use | None:
    """The attempt, unless it has its record. A denied attempt chose no model."""
    use: _Use | None = details.get(_CHOSEN)
    return use if use and not use.is_recorded else None


def _outcome(logged: dict[str, Any]) -> str:
    fields = ("call_type", "status", "prompt_tokens", "completion_tokens", "response_cost")
    return members(**{name: logged.get(name) for name in fields})


async def _record(details: dict[str, Any], logged: dict[str, Any]) -> None:
    """Records an attempt, once."""
    if use := _unrecorded(details):
        use.is_recorded = True
        await in_thread(use.send, use.begin_record(details), _outcome(logged))


async def _record_unless_logged(call: Any, logged: dict[str, Any]) -> None:
    """LiteLLM logs nothing for most streams that are cut or abandoned, and for some that it has no price for."""
    await asyncio.sleep(_LOGGING_WAIT)
    await _record(call.model_call_details, logged)


class _Callback(_CustomLogger):  # type: ignore[misc]
    def __init__(self) -> None:
        super().__init__()
        # From the environment, because clients can set much of what LiteLLM passes to a hook.
        self._context = _pairs("ALTHING_CONTEXT")
        self._subjects: dict[str, str] = {}
        for model, subject in _pairs("ALTHING_SUBJECTS").items():
            if self._subjects.setdefault(_without_providers(model), subject) != subject:
                raise ValueError(f"ALTHING_SUBJECTS: {model} has two subjects, because provider prefixes are ignored")
        self._unchecked = {name.strip() for name in os.environ.get("ALTHING_UNCHECKED", "").split(",")}
        self._recordings: set[asyncio.Task[None]] = set()  # The event loop holds tasks only weakly.
        # Assistants runs call no hook. LiteLLM 1.116 no longer has them.
        if find_spec("litellm.assistants"):
            assistants: Any = import_module("litellm.assistants.main")
            assistants.run_thread = partial(self._run_thread, assistants.run_thread)

    def _run_thread(self, run: Callable[..., object], *args: object, **kwargs: object) -> object:
        try:
            self._require_checkable("run_thread")
        except _fastapi.HTTPException as refusal:
            raise _client_error(NotAllowed(refusal.detail), "") from None
        return run(*args, **kwargs)

    def _check(self, model: str, is_attempt: bool = True) -> list[Question]:
        """Returns a question for each spelling that the ledger knows. Raises `NotAllowed` unless all are allowed."""
        subject = self._subjects.get(_without_providers(model))
        allowed = []
        names = [subject] if subject else _spellings(model)
        for name in names:
            question = Question(name, "model", self._context)
            try:
                question.admit()
                allowed.append(question)
            except NotAllowed as denial:
                if isinstance(denial, UnknownSubject) and (allowed or name != names[-1]):
                    continue
                if is_attempt and not isinstance(denial, Unreachable):
                    question.count_denial()
                raise
        return allowed

    async def _require(self, models: Iterable[str]) -> dict[str, list[Question]]:
        """Checks the models of a call, and raises the error for its client."""
        allowed = {}
        for model in dict.fromkeys(models):
            with _denial_for_client(model):
                allowed[model] = await until_decided_async(partial(self._check, model))
        return allowed

    async def _is_allowed(self, model: str) -> bool:
        try:
            return bool(await until_decided_async(partial(self._check, model, is_attempt=False)))
        except NotAllowed:
            return False

    def _require_checkable(self, call_type: object) -> None:
        name = str(getattr(call_type, "value", call_type)).lstrip("_")
        for part in _UNCHECKABLE:
            if part in name and part not in self._unchecked:
                advice = f"to run it unchecked, add {part} to ALTHING_UNCHECKED on the proxy"
                # Some of these routes turn LiteLLM's own errors into a bare 500.
                raise _fastapi.HTTPException(403, f"Althing cannot tell which model this {name} call runs; {advice}")

    def _require_named_model(self, request: Mapping[str, object], call_type: object) -> None:
        """Without a name, LiteLLM or the provider would choose a default model, as OpenAI does for moderations."""
        name = str(getattr(call_type, "value", call_type) or _call_type(request))
        has_agent = "interaction" in name and _has_option(request, "agent")
        if request.get("model") or has_agent or _is_poll(request) or _WITHOUT_MODEL.search(name):
            return
        is_unchecked = "default_model" in self._unchecked or any(part in name for part in _UNCHECKABLE)
        if not is_unchecked:
            advice = "name the model in the request, or add default_model to ALTHING_UNCHECKED on the proxy"
            raise _fastapi.HTTPException(403, f"Althing cannot tell which model this {name} call runs; {advice}")

    def _refuse_job(self, job: str | None) -> None:
        """Nothing here would see the job end, so the member would confirm a stop while it goes on."""
        if job and job not in self._unchecked:
            advice = f"to run it anyway, add {job} to ALTHING_UNCHECKED on the proxy"
            raise _fastapi.HTTPException(403, f"Althing cannot stop a job that goes on at the provider; {advice}")

    async def async_pre_call_hook(
        self, user_api_key_dict: object, cache: object, data: object, call_type: object
    ) -> None:
        self._require_checkable(call_type)
        if not _is_cancellation(data):
            # LiteLLM's `polling_via_cache` removes `background` before the deployment's hook.
            self._refuse_job(_job_of(data, call_type))
        if call_type in ("completion", "acompletion") and "," in str(parsed(data).get("model")):
            # LiteLLM runs them at once with one set of details, so their records and streams would get mixed up.
            self._require_checkable("model_list")
        if call_type == "acreate_interaction":  # Gemini takes an agent, such as Deep Research, in place of a model.
            agents = [parsed(part).get("agent") for part in (data, parsed(data).get("extra_body"))]
            await self._require([str(agent) for agent in agents if agent])

    async def async_filter_deployments(
        self, model: str, healthy_deployments: list[dict[str, Any]], *_: object, **options: object
    ) -> list[dict[str, Any]]:
        request = parsed(options.get("request_kwargs"))
        if _is_cancellation(request):
            return healthy_deployments
        names = [_model_behind(deployment, str(request.get("model"))) for deployment in healthy_deployments]
        distinct = [name for name in dict.fromkeys(names) if name is not None]
        answers = await asyncio.gather(*(self._is_allowed(name) for name in distinct))
        denied = {name for name, is_allowed in zip(distinct, answers, strict=True) if not is_allowed}
        kept = [deployment for deployment, name in zip(healthy_deployments, names, strict=True) if name not in denied]
        # A guess must not deny a call. The deployment that routing chooses is checked under its real name.
        if not kept:
            kept = [deployment for deployment in healthy_deployments if "*" in deployment["litellm_params"]["model"]]
        # An empty pool would be reported as a rate limit, without the reason.
        if not kept:
            await self._require(distinct[:1])
        return kept

    async def async_pre_call_deployment_hook(self, kwargs: dict[str, Any], call_type: object) -> None:
        if _is_cancellation(kwargs):
            return
        self._require_checkable(call_type)
        self._refuse_job(_job_of(kwargs, call_type))
        self._require_named_model(kwargs, call_type)
        if _is_always_background(kwargs) and not _is_poll(kwargs):
            self._refuse_job("background")
        model, call = kwargs.get("model"), kwargs.get("litellm_logging_obj")
        # LiteLLM's own fallbacks name groups of deployments, and each attempt comes through this hook.
        request = {key: value for key, value in kwargs.items() if key != "fallbacks"}
        if model and request.get("model_id") and _is_configured(model, request["model_id"]):
            del request["model_id"]
        if erases_model(request):
            raise _client_error(NotAllowed("extra_body.model must name a model, or be left out"), str(model))
        models = [*([model] if model else []), *named_models(request), *deployments_in(request.get("api_base"))]
        allowed = await self._require(models)
        if call and not _is_poll(kwargs):
            calls = _calls_of_attempt(call, model)
            _note(calls, allowed, _Use(model) if model else None)
            # Only this method sees the request that is sent. The hook that it calls cannot refuse one.
            call.pre_call = partial(self._before_sending, calls)
            call.should_run_callback = partial(self._should_run_callback, call)

    def _should_run_callback(self, call: Any, callback: object, *args: object, **kwargs: object) -> bool:
        """A client's `no-log` still turns off the operator's other callbacks, which may log its prompt."""
        return callback is self or bool(type(call).should_run_callback(call, callback, *args, **kwargs))

    def _before_sending(self, calls: list[Any], *args: object, **kwargs: Any) -> object:
        """Catches what LiteLLM changes after its last hook: aliases, defaults and prompt templates."""
        call = calls[0]
        details, sent = call.model_call_details, kwargs.get("additional_args") or {}
        body, allowed = parsed(sent.get("complete_input_dict")), details.get(_ALLOWED, {})
        chosen = details.get(_CHOSEN)
        _note(calls, allowed, None)  # A denied call is no use.
        names = [*named_models(body), *deployments_in(sent.get("api_base"))]
        new = [name for name in names if not any(_is_same(name, known) for known in allowed)]
        # This blocks the event loop, so it doesn't wait for the server. Ordinary calls have nothing new.
        for model in dict.fromkeys(new):
            with _denial_for_client(model):
                allowed = allowed | {model: self._check(model)}
        # The OpenAI client lets `extra_body` replace the model, and Azure and Bedrock take it from the URL.
        name = parsed(body.get("extra_body")).get("model") or body.get("model")
        url = f"{unquote(str(sent.get('api_base')))}/"
        matches = [known for known in allowed if f"/{_without_providers(known)}/" in url]
        matches += [known for known in allowed if _is_same(known, str(name))]
        use = _Use(matches[0]) if matches else chosen
        _note(calls, allowed, use)
        if use:
            use.holds = [Hold(question, "litellm") for questions in allowed.values() for question in questions]
            use.begin_record(details)
        return type(call).pre_call(call, *args, **kwargs)

    async def async_post_call_streaming_iterator_hook(
        self, user_api_key_dict: object, response: Any, request_data: dict[str, Any]
    ) -> AsyncGenerator[Any, None]:
        call, status = request_data.get("litellm_logging_obj"), "failure"
        try:
            async for chunk in self._watched(response, call):
                yield chunk
            status = "success"
        finally:
            if call:
                self._record_stream(call, {"call_type": call.call_type, "status": status})

    def _record_stream(self, call: Any, logged: dict[str, Any]) -> None:
        details = call.model_call_details
        if use := _unrecorded(details):
            # After SIGTERM, LiteLLM exits as soon as its streams have ended, and runs no exit handler.
            use.begin_record(details).reserve_now(_outcome(logged))
            # In its own task, because a client that disconnects cancels this one.
            recording = asyncio.create_task(_record_unless_logged(call, logged))
            self._recordings.add(recording)
            recording.add_done_callback(self._recordings.discard)

    async def _watched(self, response: Any, call: Any) -> AsyncGenerator[Any, None]:
        allowed: dict[str, list[Question]] = {}
        watches: list[tuple[str, Watch]] = []
        try:
            async for chunk in response:
                # A fallback can change the deployment in the middle of a stream.
                if call and (current := call.model_call_details.get(_ALLOWED, allowed)) is not allowed:
                    allowed = current
                    watches = [(model, Watch(asked, point="litellm")) for model in allowed for asked in allowed[model]]
                for model, watch in watches:
                    try:
                        if watch.is_due():
                            await in_thread(watch.check)
                    except NotAllowed as denial:
                        await _close(response)
                        raise _client_error(denial, model) from denial
                yield chunk
        finally:
            use = call and call.model_call_details.get(_CHOSEN)
            holds = [watch.hold for _, watch in watches] + (use.holds if use else [])
            # Not awaited, because a client that disconnects cancels this task.
            hand_over(partial(_release, holds))

    async def async_post_call_failure_deployment_hook(
        self, request_data: Mapping[str, Any], *_: object, **__: object
    ) -> None:
        """LiteLLM logs only a request's first failure, but each retry and fallback reaches a provider too."""
        call = request_data.get("litellm_logging_obj")
        if call and not call.should_run_logging(event_type="async_failure"):
            await _record(call.model_call_details, {"call_type": call.call_type, "status": "failure"})

    async def async_log_success_event(
        self, kwargs: dict[str, Any], response_obj: object, start_time: datetime, end_time: datetime
    ) -> None:
        await _record(kwargs, kwargs.get("standard_logging_object") or {})

    async def async_log_failure_event(
        self, kwargs: dict[str, Any], response_obj: object, start_time: datetime, end_time: datetime
    ) -> None:
        # A call that was allowed and then failed or was cut is still a use.
        await self.async_log_success_event(kwargs, response_obj, start_time, end_time)


callback = _Callback()
