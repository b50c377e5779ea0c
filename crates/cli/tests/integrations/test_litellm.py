"""The LiteLLM proxy with the callback. What counts is which calls reach the provider."""

import json
from concurrent.futures import ThreadPoolExecutor

import httpx
from conftest import MESSAGES, free_port, status_of, wait_until

IMAGE = [{"role": "user", "content": [{"type": "image_url", "image_url": {"url": "data:image/png;base64,AAAA"}}]}]
CHAT = "chat/completions"

# The path, the request, and the status once `risky` is revoked.
ROUTES = {
    "direct chat": (CHAT, {"model": "risky", "messages": MESSAGES}, 403),
    "alias": (CHAT, {"model": "alias", "messages": MESSAGES}, 403),
    "alias with a fallback": (CHAT, {"model": "backed", "messages": MESSAGES}, 200),
    "fallback target": (CHAT, {"model": "broken", "messages": MESSAGES}, 500),
    "load-balanced pool": (CHAT, {"model": "pool", "messages": MESSAGES}, 200),
    "image-only message": (CHAT, {"model": "risky", "messages": IMAGE}, 403),
    "text embeddings": ("embeddings", {"model": "risky", "input": "private prompt"}, 403),
    "token-id embeddings": ("embeddings", {"model": "risky", "input": [[1, 2], [3]]}, 403),
    "completions": ("completions", {"model": "risky", "prompt": "private prompt"}, 403),
    "responses": ("responses", {"model": "risky", "input": "private prompt"}, 403),
    "messages": ("messages", {"model": "risky", "messages": MESSAGES, "max_tokens": 99}, 403),
    "wildcard": (CHAT, {"model": "any/risky", "messages": MESSAGES}, 403),
    "deployment id": (CHAT, {"model": "id-0", "messages": MESSAGES}, 403),
}
STREAMS = ["alias", "fallback target", "completions", "responses", "messages"]


def start_proxy(clinic, provider, start, directory):
    upstream = {"api_base": f"http://127.0.0.1:{provider.server_port}/v1", "api_key": "none", "max_retries": 0}
    models = [(name, "risky") for name in ("risky", "alias", "backed", "pool")]
    models += [("pool", "safe"), ("safe", "safe"), ("broken", "broken"), ("any/*", "*")]
    deployments = [
        {
            "model_name": name,
            "litellm_params": {"model": f"openai/{model}", **upstream},
            "model_info": {"id": f"id-{i}"},
        }
        for i, (name, model) in enumerate(models)
    ]
    fallbacks = [{"backed": ["safe"]}, {"broken": ["risky"]}]
    config = {
        "model_list": deployments,
        "router_settings": {"fallbacks": fallbacks, "num_retries": 0, "disable_cooldowns": True},
        "litellm_settings": {"callbacks": "althing_ledger.litellm.callback", "telemetry": False},
    }
    (directory / "litellm.yaml").write_text(json.dumps(config))
    local = ("ANTHROPIC_BETA_HEADERS", "AUTOROUTER_PRESETS", "BLOG_POSTS", "MODEL_COST_MAP", "POLICY_TEMPLATES")
    env = clinic.env | {f"LITELLM_LOCAL_{name}": "True" for name in local}
    env |= {"ALTHING_URL": clinic.url, "ALTHING_TOKEN": clinic.token("record"), "LITELLM_MASTER_KEY": "sk-application"}
    env |= {"ALTHING_CONTEXT": "environment=prod", "ALTHING_SUBJECTS": "openai/safe=did:example:safe"}
    port = free_port()
    proxy = start("litellm", "--config", directory / "litellm.yaml", "--host", "127.0.0.1", "--port", port, env=env)
    wait_until(lambda: status_of(port, "/health/liveliness") == 200, proxy)
    headers = {"Authorization": "Bearer sk-application"}
    return httpx.Client(base_url=f"http://127.0.0.1:{port}/v1", headers=headers, timeout=120, trust_env=False)


def test_no_route_reaches_a_revoked_model(clinic, provider, start, tmp_path):
    for model in ("risky", "did:example:safe", "broken"):
        clinic.propose("authorize-model", model, "--scope", "environment=prod")
    client = start_proxy(clinic, provider, start, tmp_path)

    def call(route, **options):
        path, body, _ = ROUTES[route]
        return client.post(path, json=body | options)

    for route in ROUTES:
        provider.models.clear()
        while "risky" not in provider.models:  # A pool picks at random.
            response = call(route)
            assert response.status_code == 200 and 0 < len(provider.models) < 50, (route, response.text)

    def uses():
        records = clinic.run("records", "find", "--subject", "urn:model:risky")
        return [json.loads(record["output"]) for record in records if record["kind"] == "prediction"]

    wait_until(lambda: len(uses()) >= len(ROUTES))
    assert [use["prompt_tokens"] for use in uses()] == [3] * len(ROUTES)

    with ThreadPoolExecutor(len(STREAMS)) as threads:
        provider.models.clear()
        streams = {route: threads.submit(call, route, stream=True) for route in STREAMS}
        wait_until(lambda: provider.models.count("risky") == len(STREAMS))
        clinic.propose("revoke-model", "risky")
        for route, stream in streams.items():
            assert "may not run" in stream.result().text[-2000:], route
    # LiteLLM gives a callback no way to close the connection of a legacy text completion.
    wait_until(lambda: all(stream.path == "/v1/completions" for stream in list(provider.open_streams)))
    assert all("prompt" in request for request in provider.completed_streams)

    provider.models.clear()
    for route, (_, _, status) in ROUTES.items():
        for _ in range(10 if status == 200 else 1):
            response = call(route)
            assert response.status_code == status, (route, response.text)
    assert set(provider.models) == {"safe", "broken"}

    clinic.server.terminate()
    clinic.server.wait()
    assert call("load-balanced pool").status_code == 503
    assert "private" not in json.dumps(clinic.run("records", "find"))
    (status,) = clinic.run("status")
    assert status["unauthorized"] == []
    assert status["stops"][0]["denied"] >= len(ROUTES) and status["stops"][0]["stopped_at"]
