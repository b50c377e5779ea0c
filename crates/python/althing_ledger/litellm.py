"""A callback for the LiteLLM proxy: `callbacks: althing_ledger.litellm.callback` under `litellm_settings`.

It checks the deployment that routing chose. The name in a request says nothing about aliases, pools and fallbacks.
"""

import asyncio
import os
from collections.abc import AsyncGenerator
from datetime import datetime
from importlib import import_module
from typing import Any

from ._question import Question
from ._server import NotAllowed, Unreachable
from ._spool import send_or_keep
from ._streams import Watch, close_async
from ._values import members

__all__ = ["callback"]

# Imported by name, so that the package type-checks without its optional dependencies.
_httpx: Any = import_module("httpx")
_litellm: Any = import_module("litellm")
_CustomLogger: Any = import_module("litellm.integrations.custom_logger").CustomLogger

_PREFIXES = {getattr(provider, "value", provider) for provider in _litellm.provider_list} | {"responses"}
_CHOSEN = "althing_model"


def _without_providers(model: str) -> str:
    """Strips every prefix, because LiteLLM strips one itself when it translates between APIs."""
    prefix, slash, rest = model.partition("/")
    while slash and prefix in _PREFIXES:
        model = rest
        prefix, slash, rest = model.partition("/")
    return model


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


async def _close(stream: object) -> None:
    """Closes every layer: text-completion wrappers do not forward a close, so the provider would keep generating."""
    while stream is not None:
        await close_async(stream)
        stream = getattr(stream, "completion_stream", None)


class _Callback(_CustomLogger):  # type: ignore[misc]
    def __init__(self) -> None:
        super().__init__()
        # From the environment, because clients can set much of what LiteLLM passes to a hook.
        self._context = _pairs("ALTHING_CONTEXT")
        self._subjects: dict[str, str] = {}
        for model, subject in _pairs("ALTHING_SUBJECTS").items():
            if self._subjects.setdefault(_without_providers(model), subject) != subject:
                raise ValueError(f"ALTHING_SUBJECTS: {model} has two subjects, because provider prefixes are ignored")

    def _question(self, model: str) -> Question:
        name = _without_providers(model)
        return Question(self._subjects.get(name, name), "model", self._context)

    async def _denial(self, model: str) -> NotAllowed | None:
        try:
            await asyncio.to_thread(self._question(model).check)
        except NotAllowed as denial:
            return denial
        return None

    async def _refuse(self, denial: NotAllowed, model: str) -> None:
        if not isinstance(denial, Unreachable):
            await asyncio.to_thread(self._question(model).count_denial)
        raise _client_error(denial, model)

    async def async_filter_deployments(
        self, model: str, healthy_deployments: list[dict[str, Any]], *_: object, **__: object
    ) -> list[dict[str, Any]]:
        names = [deployment["litellm_params"]["model"] for deployment in healthy_deployments]
        distinct = list(set(names))
        denials = dict(zip(distinct, await asyncio.gather(*map(self._denial, distinct)), strict=True))
        allowed = [deployment for deployment, name in zip(healthy_deployments, names, strict=True) if not denials[name]]
        # An empty pool would be reported as a rate limit, without the reason.
        if names and not allowed and (denial := denials[names[0]]):
            await self._refuse(denial, names[0])
        return allowed

    async def async_pre_call_deployment_hook(self, kwargs: dict[str, Any], call_type: object) -> None:
        if not (model := kwargs.get("model")):  # File and batch management name no model.
            return
        if denial := await self._denial(model):
            await self._refuse(denial, model)
        kwargs["litellm_logging_obj"].model_call_details[_CHOSEN] = model

    async def async_post_call_streaming_iterator_hook(
        self, user_api_key_dict: object, response: Any, request_data: dict[str, Any]
    ) -> AsyncGenerator[Any, None]:
        call = request_data.get("litellm_logging_obj")
        model, watch = "", None
        async for chunk in response:
            # A fallback can change the deployment in the middle of a stream.
            if call and (chosen := call.model_call_details.get(_CHOSEN, model)) != model:
                model, watch = chosen, Watch(self._question(chosen))
            if watch and watch.is_due():
                try:
                    await asyncio.to_thread(watch.check)
                except NotAllowed as denial:
                    await _close(response)
                    raise _client_error(denial, model) from denial
            yield chunk

    async def async_log_success_event(
        self, kwargs: dict[str, Any], response_obj: object, start_time: datetime, end_time: datetime
    ) -> None:
        if not (model := kwargs.get(_CHOSEN)):
            return
        logged = kwargs.get("standard_logging_object") or {}
        fields = ("call_type", "status", "prompt_tokens", "completion_tokens", "response_cost")
        usage = {field: logged.get(field) for field in fields}
        line = members(timestamp=start_time.timestamp(), request=kwargs.get("litellm_call_id"), model=model, **usage)
        await asyncio.to_thread(send_or_keep, f"/v1/records/prediction?{self._question(model).query}", f"{{{line}}}")

    async def async_log_failure_event(
        self, kwargs: dict[str, Any], response_obj: object, start_time: datetime, end_time: datetime
    ) -> None:
        # A call that was allowed and then failed or was cut is still a use. A denied one chose no model.
        await self.async_log_success_event(kwargs, response_obj, start_time, end_time)


callback = _Callback()
