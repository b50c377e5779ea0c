"""Asks the Python package's entrances about each `KIND:NAME` among the arguments, and prints the outcomes as JSON."""

import asyncio
import json
import os
import sys
from collections.abc import Callable

import althing_ledger as althing
from althing_ledger import _waiting

_waiting.WAIT = 0  # A server that is unavailable here stays so.


def audited(_kind: str, name: str) -> None:
    althing.audited(name)(lambda: None)()


def allowed(kind: str, name: str) -> None:
    with althing.allowed(name, kind=kind):
        pass


def through_litellm(_kind: str, name: str) -> None:
    import litellm

    from althing_ledger.litellm import callback

    litellm.telemetry, litellm.suppress_debug_info, litellm.callbacks = False, True, [callback]
    messages = [{"role": "user", "content": "Hello?"}]
    try:
        asyncio.run(litellm.acompletion(model=f"openai/{name}", messages=messages, mock_response="Hello"))
    except litellm.ServiceUnavailableError as error:
        raise althing.Unreachable from error
    except litellm.PermissionDeniedError as error:
        raise althing.NotAllowed from error


def outcome(entrance: Callable[[str, str], None], subject: str) -> bool | None:
    try:
        entrance(*subject.split(":"))
    except althing.Unreachable:
        return None
    except althing.NotAllowed:
        return False
    return True


models = [subject for subject in sys.argv[1:] if subject.startswith("model:")]
entrances = {allowed: sys.argv[1:], audited: models}
if os.environ.get("WITH_LITELLM"):
    entrances[through_litellm] = models
print(json.dumps({ask.__name__: {it: outcome(ask, it) for it in subjects} for ask, subjects in entrances.items()}))
