"""The models that a request to a provider names, besides or instead of its deployment's."""

import json
import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from urllib.parse import unquote

# In lower case, because Go servers such as Ollama ignore the case of keys.
_MODEL_KEYS = {
    "model",
    "models",  # The fallbacks of OpenRouter and Vercel.
    "analysis_models",  # OpenRouter
    "allowed_models",
    "deployment_id",  # Azure
    "azureml-model-deployment",
    "model_id",  # Bedrock, SageMaker and watsonx
    "modelid",
    "x-amzn-sagemaker-inference-component",
    "x-amzn-sagemaker-target-model",
    "oci_endpoint_id",
    "riva_model_name",
}

# Only these are searched, because prompts, metadata and schemas may use the same keys for anything.
_CONTAINERS = {
    "extra_body",
    "extra_headers",
    "extra_query",
    "headers",
    "tools",  # An advisor or an image generator runs a second model.
    "parameters",
    "plugins",
    "fallbacks",
    "fallback_sap_modules",
    "provideroptions",
    "gateway",
}


def named_models(request: object) -> Iterator[str]:
    if isinstance(request, (list, tuple)):
        for item in request:
            yield from named_models(item)
    if not isinstance(request, Mapping):
        return
    for key, value in request.items():
        name = str(key).casefold()
        if name in _MODEL_KEYS:
            values = value if isinstance(value, (list, tuple)) else [value]
            yield from (str(model) for model in values if model and isinstance(model, (str, int)))
        elif name == "preset" and value:  # OpenRouter keeps a preset's models to itself, so it needs its own grant.
            yield f"@preset/{value}"
        elif name in _CONTAINERS:
            yield from named_models(value)


def deployments_in(url: object) -> list[str]:
    """Azure runs the deployment in the URL, whatever the request says."""
    return re.findall(r"/openai/deployments/([^/?'\s]+)", unquote(str(url)))


def erases_model(request: Mapping[str, object]) -> bool:
    """Whether `extra_body` replaces the model with something other than a name, so that the provider chooses."""
    models = [value for key, value in parsed(request.get("extra_body")).items() if str(key).casefold() == "model"]
    return not all(model and isinstance(model, str) for model in models)


def parsed(body: object) -> Mapping[str, object]:
    """A request body as LiteLLM logs it: a mapping, or JSON text if it had to be signed."""
    if isinstance(body, (str, bytes)):
        with suppress(ValueError):
            body = json.loads(body)
    return body if isinstance(body, Mapping) else {}
