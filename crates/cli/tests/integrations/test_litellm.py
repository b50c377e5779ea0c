"""The LiteLLM proxy with the callback. What counts is which calls reach the provider."""

import json
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import suppress
from importlib.metadata import version
from pathlib import Path

import httpx
import pytest
from conftest import MESSAGES, wait_for_ok
from support.ports import free_port
from support.waiting import wait_until
from websockets.exceptions import WebSocketException
from websockets.sync.client import connect

LITELLM = tuple(int(part) for part in version("litellm").split(".")[:2])

IMAGE = [{"role": "user", "content": [{"type": "image_url", "image_url": {"url": "data:image/png;base64,AAAA"}}]}]
CHAT = "chat/completions"
DELIVER = "import althing_ledger; assert althing_ledger.deliver() == 0"
MARENGO = "async_invoke/twelvelabs.marengo-embed-2-7-v1:0"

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
    "pool of wildcards": (CHAT, {"model": "either/risky", "messages": MESSAGES}, 200),
    "deployment id": (CHAT, {"model": "id-0", "messages": MESSAGES}, 403),
}
STREAMS = ["alias", "fallback target", "completions", "responses", "messages"]

ASK = {"messages": MESSAGES, "max_tokens": 99}
ADVISOR = {"type": "advisor_20260301", "name": "advisor", "model": "risky"}
REPLACED = {"model": "safe", "extra_body": {"model": "risky"}}

# Requests for an allowed deployment, which make LiteLLM name `risky` to the provider.
OVERRIDES = {
    "deployment_id": (CHAT, {"model": "azure", "deployment_id": "risky", **ASK}),
    "extra_body in chat": (CHAT, REPLACED | ASK),
    "extra_body in responses": ("responses", REPLACED | {"input": "a"}),
    "extra_body in completions": ("completions", REPLACED | {"prompt": "a"}),
    "extra_body in embeddings": ("embeddings", REPLACED | {"input": "a"}),
    "extra_body in messages": ("messages", REPLACED | ASK),
    "extra_body in images": ("images/generations", REPLACED | {"prompt": "a"}),
    "another letter case": (CHAT, {"model": "safe", "extra_body": {"Model": "risky"}, **ASK}),
    "models": (CHAT, {"model": "openrouter", "models": ["risky"], **ASK}),
    "models in extra_body": (CHAT, {"model": "openrouter", "extra_body": {"models": ["risky"]}, **ASK}),
    "allowed_models": (CHAT, {"model": "openrouter", "plugins": [{"allowed_models": ["risky"]}], **ASK}),
    "deployment in api_base": (CHAT, {"model": "azure-url", **ASK}),
    "gateway options": (CHAT, {"model": "safe", "providerOptions": {"gateway": {"models": ["risky"]}}, **ASK}),
    "model_id": (CHAT, {"model": "bedrock", "model_id": "risky", **ASK}),
    "header": (CHAT, {"model": "safe", "extra_headers": {"azureml-model-deployment": "risky"}, **ASK}),
    "advisor in messages": ("messages", {"model": "anthropic", "tools": [ADVISOR], **ASK}),
    "advisor in chat": (CHAT, {"model": "anthropic", "tools": [ADVISOR], **ASK}),
    "image tool": (
        "responses",
        {"model": "safe", "input": "a", "tools": [{"type": "image_generation", "model": "risky"}]},
    ),
    "client's fallback": (CHAT, {"model": "failing", "fallbacks": ["risky"], **ASK}),
    "list of models": (CHAT, {"model": "safe,risky", **ASK}),
    "model_alias_map": (CHAT, {"model": "renamed", **ASK}),
    "Azure's route": ("../openai/deployments/risky/chat/completions", ASK),
    "Gemini's route": ("../v1beta/models/risky:generateContent", {"contents": [{"parts": [{"text": "a"}]}]}),
    "images": ("images/generations", {"model": "risky", "prompt": "a"}),
    "speech": ("audio/speech", {"model": "risky", "input": "a", "voice": "alloy"}),
    "moderations": ("moderations", {"model": "risky", "input": "a"}),
    "rerank": ("rerank", {"model": "vllm-risky", "query": "a", "documents": ["a"]}),
    "compaction": ("responses/compact", {"model": "risky", "input": "a"}),
    "queue": ("../queue/chat/completions", {"model": "risky", "priority": 0, **ASK}),
    "Gemini's agent": ("../v1beta/interactions", {"agent": "risky", "input": "a"}),
}

UNCHECKABLE = {
    "responses": {"model": "safe", "input": "a", "background": True},
    "../responses": {"model": "safe", "input": "a", "extra_body": {"background": True}},
    "batches": {"model": "safe", "input_file_id": "file-1", "endpoint": "/v1/embeddings", "completion_window": "24h"},
    "direct": {"model": "other"},
    "../openai_passthrough/v1/responses": {"model": "other"},
    "evals/eval-1/runs": {"model": "safe", "data_source": {"type": "completions", "model": "other"}},
    "videos/video-1/remix": {"model": "safe", "prompt": "a"},
    "videos/edits": {"model": "safe", "prompt": "a", "video": {"id": "video-1"}},
    "videos/extensions": {"model": "safe", "prompt": "a", "seconds": "4", "video": {"id": "video-1"}},
}
if LITELLM < (1, 116):
    UNCHECKABLE["threads/thread-1/runs"] = {"assistant_id": "assistant-1"}

# Requests without a model, for which LiteLLM or the provider could choose one.
UNNAMED = {
    "moderations": {"input": "a"},
    "images/generations": {"prompt": "a"},
    "embeddings": {"input": "a"},
    "completions": {"prompt": "a"},
    CHAT: ASK,
    "messages": ASK,
    "responses": {"input": "a"},
    "responses/compact": {"input": "a"},
    "audio/speech": {"input": "a", "voice": "alloy"},
    "rerank": {"query": "a", "documents": ["a"]},
    "videos": {"prompt": "a"},
    "../v1beta/interactions": {"input": "a"},
}
UNNAMED_UPLOADS = {"images/edits": "image", "audio/transcriptions": "file"}

DOCUMENT = {"filename": "a.txt", "content": "YQ==", "content_type": "text/plain"}
STORE = {"custom_llm_provider": "openai", "vector_store_id": "store-1"}

# Calls that leave a job running at the provider: the path, the request, and the value that lets it through.
JOBS = [
    ("videos", {"model": "risky", "prompt": "a"}, "video_generation"),
    ("embeddings", {"model": "asynchronous", "input": "a", "input_type": "text"}, "background"),
    ("responses", {"model": "manus", "input": "a"}, "background"),
    ("vector_stores", {"name": "a", "file_ids": ["file-1"]}, "indexing"),
    ("vector_stores/store-1/files", {"file_id": "file-1"}, "indexing"),
    ("rag/ingest", {"file": DOCUMENT, "ingest_options": {"vector_store": STORE}}, "indexing"),
]

# The proxy's fine-tuning routes need a commercial licence, so this makes the calls that they would make.
FINE_TUNING = """
import asyncio, sys, litellm
from althing_ledger.litellm import callback
litellm.telemetry, litellm.callbacks = False, [callback]
if sys.argv[1] == "create":
    asyncio.run(litellm.acreate_fine_tuning_job(model="risky", training_file="file-1", max_retries=0))
else:
    asyncio.run(litellm.acancel_fine_tuning_job(fine_tuning_job_id="job-1", model="risky", max_retries=0))
"""


def start_proxy(clinic, provider, start, directory, unchecked="", named=()):
    upstream = {"api_base": f"http://127.0.0.1:{provider.server_port}/v1", "api_key": "none", "max_retries": 0}
    models = [(name, "risky") for name in ("risky", "alias", "backed", "pool")]
    models += [("pool", "safe"), ("safe", "safe"), ("broken", "broken"), ("any/*", "*")]
    models += [("either/*", "*"), ("either/*", "safe"), ("openai/gpt-*", "gpt-*")]
    models += [(name, name) for name in named]
    deployments = [
        {
            "model_name": name,
            "litellm_params": {"model": f"openai/{model}", **upstream},
            "model_info": {"id": f"id-{i}"},
        }
        for i, (name, model) in enumerate(models)
    ]
    aws = {"aws_access_key_id": "none", "aws_secret_access_key": "none", "aws_region_name": "us-east-1"}
    others = {name: {"model": f"{name}/safe"} for name in ("azure", "openrouter", "anthropic")}
    others |= {
        "bedrock": {"model": "bedrock/converse/claude", "model_id": "profile", **aws},
        "asynchronous": {"model": f"bedrock/{MARENGO}", "output_s3_uri": "s3://results", **aws},
        "manus": {"model": "manus/risky"},
        "failing": {"model": "openai/broken"},
        "renamed": {"model": "openai/old"},
        "gemini/*": {"model": "gemini/*"},
        "vllm/*": {"model": "hosted_vllm/*"},
        "vllm-risky": {"model": "hosted_vllm/risky"},
    }
    deployments += [{"model_name": name, "litellm_params": params | upstream} for name, params in others.items()]
    target = {"model": "azure/safe", "api_base": f"{upstream['api_base']}/openai/deployments/risky"}
    deployments.append({"model_name": "azure-url", "litellm_params": upstream | target})
    routing = {"num_retries": 0, "disable_cooldowns": True, "model_group_alias": {"nickname": "any/gpt-4o"}}
    fallbacks = [{"backed": ["safe"]}, {"broken": ["risky"]}]
    config = {
        "model_list": deployments,
        "router_settings": routing | {"fallbacks": fallbacks},
        "litellm_settings": {
            "callbacks": "althing_ledger.litellm.callback",
            "telemetry": False,
            "model_alias_map": {"openai/old": "openai/risky"},
        },
        "assistant_settings": {"custom_llm_provider": "openai", "litellm_params": upstream},
        "general_settings": {"pass_through_endpoints": [{"path": "/v1/direct", "target": upstream["api_base"]}]},
    }
    (directory / "litellm.yaml").write_text(json.dumps(config))
    local = ("ANTHROPIC_BETA_HEADERS", "AUTOROUTER_PRESETS", "BLOG_POSTS", "MODEL_COST_MAP", "POLICY_TEMPLATES")
    env = clinic.env | {f"LITELLM_LOCAL_{name}": "True" for name in local}
    env |= {"ALTHING_URL": clinic.url, "ALTHING_TOKEN": clinic.token("record"), "LITELLM_MASTER_KEY": "sk-application"}
    env |= {"ALTHING_CONTEXT": "environment=prod", "ALTHING_SUBJECTS": "openai/safe=did:example:safe"}
    env |= {"OPENAI_API_BASE": upstream["api_base"], "OPENAI_API_KEY": "none", "ALTHING_UNCHECKED": unchecked}
    env |= {"OPENAI_BASE_URL": upstream["api_base"]}
    env |= {"GEMINI_API_BASE": upstream["api_base"], "GEMINI_API_KEY": "none"}
    # A route that falls back to a provider's public address ends at the stand-in too.
    env |= {"HTTPS_PROXY": f"http://127.0.0.1:{provider.server_port}", "AIOHTTP_TRUST_ENV": "True"}
    # The garbage collector would sooner or later close a stream that the callback missed.
    env |= {"PYTHON_GC_THRESHOLD": "0,0,0"}
    port = free_port()
    proxy = start("litellm", "--config", directory / "litellm.yaml", "--host", "127.0.0.1", "--port", port, env=env)
    wait_for_ok(port, "/health/liveliness", proxy)
    headers = {"Authorization": "Bearer sk-application"}
    client = httpx.Client(base_url=f"http://127.0.0.1:{port}/v1", headers=headers, timeout=120, trust_env=False)
    client.proxy, client.proxy_env = proxy, env
    return client


def test_no_route_reaches_a_revoked_model(clinic, provider, start, tmp_path):
    for model in ("risky", "did:example:safe", "broken"):
        clinic.propose("authorize-model", model, "--scope", "environment=prod")
    unchecked = "background,create_batch,pass_through,run_thread,create_run,video_remix,video_edit,video_extension"
    client = start_proxy(clinic, provider, start, tmp_path, unchecked)
    for path, body in UNCHECKABLE.items():
        provider.requests.clear()
        client.post(client.base_url.join(path), json=body)
        assert provider.requests, path

    def call(route, **options):
        path, body, _ = ROUTES[route]
        return client.post(path, json=body | options)

    for route in ROUTES:
        provider.models.clear()
        while "risky" not in provider.models:  # A pool picks at random.
            response = call(route)
            assert response.status_code == 200 and 0 < len(provider.models) < 50, (route, response.text)

    def uses():
        records = clinic.lines("records", "find", "--subject", "urn:model:risky")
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
    wait_until(lambda: not provider.open_streams)
    assert provider.completed_streams == []
    wait_until(lambda: clinic.run("status")["confirmations"][0]["members"][0]["outcome"] == "stopped")

    provider.models.clear()
    for route, (_, _, status) in ROUTES.items():
        for _ in range(10 if status == 200 else 1):
            response = call(route)
            assert response.status_code == status, (route, response.text)
    assert set(provider.models) == {"safe", "broken"}

    clinic.server.terminate()
    clinic.server.wait()
    for route in ("load-balanced pool", "direct chat"):
        response = call(route)
        assert response.status_code == 503, response.text
    assert "private" not in json.dumps(clinic.lines("records", "find"))
    status = clinic.run("status")
    assert status["unauthorized"] == []
    assert status["stops"][0]["denied"] >= len(ROUTES) and status["stops"][0]["stopped_at"]


def test_every_route_through_a_wildcard_obeys_the_grant_of_the_model_behind_it(clinic, provider, start, tmp_path):
    clinic.propose("authorize-model", "gpt-4o")
    client = start_proxy(clinic, provider, start, tmp_path)
    paths = [path for path in UNNAMED if path not in ("rerank", "videos", "../v1beta/interactions")]
    # LiteLLM matches a bare name with `openai/gpt-*` by guessing its provider.
    calls = [(path, name) for path in paths for name in ("any/gpt-4o", "gpt-4o")] + [(CHAT, "nickname")]

    def reached(path, name):
        provider.requests.clear()
        client.post(path, json=UNNAMED[path] | {"model": name})
        return bool(provider.requests)

    assert [call for call in calls if not reached(*call)] == []
    assert [path for path in paths if reached(path, "any/unapproved") or reached(path, "gpt-4o-mini")] == []
    # A fallback passes through the same wildcard as the name that was denied.
    provider.models.clear()
    client.post(CHAT, json={"model": "any/unapproved", "fallbacks": ["any/gpt-4o"], **ASK})
    assert provider.models == ["gpt-4o"]

    clinic.propose("revoke-model", "gpt-4o")
    assert [call for call in calls if reached(*call)] == []


def test_requests_wait_for_a_restart_and_obey_a_stop_that_passed_meanwhile(clinic, provider, start, tmp_path):
    for model in ("risky", "did:example:safe"):
        clinic.propose("authorize-model", model)
    client = start_proxy(clinic, provider, start, tmp_path)
    assert client.post(CHAT, json={"model": "risky", **ASK}).status_code == 200

    clinic.server.terminate()
    clinic.server.wait()
    clinic.propose("revoke-model", "risky")
    provider.models.clear()
    with ThreadPoolExecutor(3) as threads:
        calls = [threads.submit(client.post, CHAT, json={"model": name, **ASK}) for name in ("safe", "pool", "risky")]
        assert not wait(calls, timeout=2).done
        assert client.get(client.base_url.join("/health/liveliness")).status_code == 200
        assert provider.models == []
        clinic.serve(start)
    assert [call.result().status_code for call in calls] == [200, 200, 403]
    assert provider.models == ["safe", "safe"]


def test_every_stream_is_recorded_once_and_a_cut_reaches_the_provider(clinic, provider, start, tmp_path):
    gemini = {"contents": [{"role": "user", "parts": [{"text": "a"}]}]}
    routes = {
        "chat": (CHAT, ASK),
        "completions": ("completions", {"prompt": "a"}),
        "responses": ("responses", {"input": "a"}),
        "messages": ("messages", ASK),
        "translated": ("../v1beta/models/{}:streamGenerateContent?alt=sse", gemini),
        "gemini": ("../v1beta/models/gemini/{}:streamGenerateContent?alt=sse", gemini),
    }
    # The last stream is one that LiteLLM does not log, so a duplicate of any other record would precede its record.
    models = [f"{end}-{route}" for end in ("cut", "abandoned", "brief") for route in routes]
    for model in [*models, "brief-last"]:
        clinic.propose("authorize-model", model)
    # Under a wildcard, LiteLLM only imitates the stream of an unknown model on the Responses API.
    client = start_proxy(clinic, provider, start, tmp_path, named=[name for name in models if "gemini" not in name])
    entries_at_start = {}
    for model in models:
        end, route = model.split("-")
        path, body = routes[route]
        entries_at_start[model] = clinic.run("verify")["entries"]
        body = body if body is gemini else body | {"model": model, "stream": True}
        with client.stream("POST", client.base_url.join(path.format(model)), json=body) as response:
            assert response.status_code == 200, (model, response.read())
            lines = response.iter_lines()
            next(lines)
            if end == "cut":
                clinic.propose("revoke-model", model)
            if end != "abandoned":
                assert ("may not run" in "".join(lines)) == (end == "cut"), model

    def predictions():
        return [record for record in clinic.lines("records", "find") if record["kind"] == "prediction"]

    def uses():
        return [record["subject"].removeprefix("urn:model:") for record in predictions()]

    wait_until(lambda: set(uses()) == set(models))
    assert sorted(uses()) == sorted(models)
    # A cut stream is recorded after its revocation, so only the answer that was sent along can name an earlier entry.
    for record in predictions():
        model = record["subject"].removeprefix("urn:model:")
        if model.startswith("cut-"):
            assert (record["judgement"]["reason"], record["judgement"]["entry"]) == ("granted", entries_at_start[model])
    closed = {f"cut-{route}" for route in routes}
    wait_until(lambda: closed.isdisjoint(stream.model for stream in list(provider.open_streams)))
    assert closed.isdisjoint(request["model"] for request in provider.completed_streams)

    # LiteLLM exits as soon as its last stream has ended, and does not log this one.
    for stream in list(provider.open_streams):
        with suppress(OSError):
            stream.connection.shutdown(socket.SHUT_RDWR)
    with client.stream("POST", client.base_url.join(routes["gemini"][0].format("brief-last")), json=gemini) as response:
        client.proxy.terminate()
        response.read()
    client.proxy.wait()
    subprocess.run([sys.executable, "-c", DELIVER], env=client.proxy_env, check=True)
    assert sorted(uses()) == sorted([*models, "brief-last"])


def test_every_attempt_is_recorded_whatever_the_client_asks_and_if_the_proxy_is_killed(
    clinic, provider, start, tmp_path
):
    for model in ("risky", "brief", "did:example:safe", "broken"):
        clinic.propose("authorize-model", model, "--scope", "environment=prod")
    client = start_proxy(clinic, provider, start, tmp_path)
    silent = {"no-log": True}
    chat = {"model": "risky", **ASK}
    routes = ("direct chat", "text embeddings", "completions", "responses", "messages", "fallback target")
    calls = {route: (ROUTES[route][0], ROUTES[route][1] | silent) for route in routes}
    calls |= {
        "Anthropic's own messages": ("messages", chat | silent | {"model": "anthropic"}),
        "stream": (CHAT, chat | silent | {"model": "any/brief", "stream": True}),
        "failure": (CHAT, chat | silent | {"model": "failing"}),
        "retries": (CHAT, chat | {"model": "failing", "num_retries": 1}),
        "failing fallback": (CHAT, chat | {"model": "failing", "fallbacks": ["any/broken"]}),
        "no-log in extra_body": (CHAT, chat | {"extra_body": silent}),
        "no-log in metadata": (CHAT, chat | {"metadata": silent}),
        "disabled callbacks": (CHAT, chat | {"litellm_disabled_callbacks": ["althing_ledger.litellm.callback"]}),
        "own callbacks": (CHAT, chat | {"success_callback": [], "failure_callback": [], "callbacks": []}),
        "internal call": (CHAT, chat | {"_is_litellm_internal_call": True}),
    }
    client.headers["x-litellm-disable-callbacks"] = "althing_ledger.litellm.callback,_Callback"

    def recorded():
        return sum(record["kind"] == "prediction" for record in clinic.lines("records", "find"))

    for name, (path, body) in calls.items():
        client.post(path, json=body)
        wait_until(lambda: recorded() >= len(provider.requests), f"the records of: {name}")
        assert recorded() == len(provider.requests), name
    assert len(provider.requests) >= len(calls)

    def is_reserved():
        with suppress(FileNotFoundError):
            files = Path(client.proxy_env["ALTHING_STATE"]).glob("spool/*/waiting/[0-9]*")
            return any("OutcomeUnknown" in file.read_text() for file in files)

    with client.stream("POST", CHAT, json=chat | {"stream": True}):
        wait_until(is_reserved, "the record's reservation")
        client.proxy.kill()
        client.proxy.wait()
    subprocess.run([sys.executable, "-c", DELIVER], env=client.proxy_env, check=True)
    assert recorded() == len(provider.requests)


def test_unchecked_background_work_can_always_be_cancelled_and_a_poll_is_no_use(clinic, provider, start, tmp_path):
    clinic.propose("authorize-model", "risky")

    def uses():
        return [record for record in clinic.lines("records", "find") if record["kind"] == "prediction"]

    client = start_proxy(clinic, provider, start, tmp_path, "background")
    job = client.post("responses", json={"model": "risky", "input": "a", "background": True}).json()["id"]
    provider.requests.clear()
    client.get(f"responses/{job}")
    assert len(provider.requests) == 1
    # A record of the poll would precede this call's.
    client.post(CHAT, json={"model": "risky", **ASK})
    wait_until(lambda: any("acompletion" in use["output"] for use in uses()))
    assert len(uses()) == 2

    clinic.propose("revoke-model", "risky")
    assert client.get(f"responses/{job}").status_code == 403
    client.post(f"responses/{job}/cancel", json={})
    assert "/cancel" in provider.requests[-1]


def test_a_call_that_names_no_model_reaches_no_provider(clinic, provider, start, tmp_path):
    client = start_proxy(clinic, provider, start, tmp_path, "video_generation")

    def reached(path, **request):
        provider.requests.clear()
        client.post(client.base_url.join(path), **request)
        return bool(provider.requests)

    blanks = [{}, {"model": None}, {"model": ""}]
    passed = [(path, blank) for path, body in UNNAMED.items() for blank in blanks if reached(path, json=body | blank)]
    for path, field in UNNAMED_UPLOADS.items():
        if reached(path, data={"prompt": "a"}, files={field: ("a.png", b"a")}):
            passed.append((path, {}))
    assert passed == []
    refusal = client.post("moderations", json=UNNAMED["moderations"])
    assert (refusal.status_code, "add default_model to" in refusal.text) == (403, True), refusal.text

    # Stored objects need no model.
    assert reached("vector_stores", json={"name": "a"})
    assert reached("vector_stores/store-1/search", json={"query": "a"})
    assert reached("containers", json={"name": "a"})

    client.proxy.kill()
    client = start_proxy(clinic, provider, start, tmp_path, "default_model")
    assert reached("moderations", json=UNNAMED["moderations"])
    assert not reached("moderations", json={"model": "risky", "input": "a"})


def fine_tune(client, provider, action):
    """Returns LiteLLM's errors, and the paths that reached the provider."""
    provider.requests.clear()
    command = [sys.executable, "-c", FINE_TUNING, action]
    done = subprocess.run(command, env=client.proxy_env, capture_output=True, text=True, check=False)
    return done.stderr, [request.split()[0] for request in provider.requests]


def test_jobs_that_outlive_their_request_are_refused_although_their_models_are_allowed(
    clinic, provider, start, tmp_path
):
    for model in ("risky", MARENGO):
        clinic.propose("authorize-model", model)
    client = start_proxy(clinic, provider, start, tmp_path)
    for path, body, value in JOBS:
        response = client.post(path, json=body)
        assert (response.status_code, f"add {value} to" in response.text) == (403, True), (path, response.text)
    assert provider.requests == []
    errors, paths = fine_tune(client, provider, "create")
    assert ("add fine_tuning to" in errors, paths) == (True, []), errors

    # Neither of these starts a job.
    for path, body in {
        "vector_stores": {"name": "a"},
        "images/generations": {"model": "risky", "prompt": "a", "background": "transparent"},
    }.items():
        assert "ALTHING_UNCHECKED" not in client.post(path, json=body).text, path


def test_unchecked_jobs_need_a_grant_and_their_polls_are_no_uses(clinic, provider, start, tmp_path):
    for model in ("risky", MARENGO):
        clinic.propose("authorize-model", model)
    unchecked = {"fine_tuning"} | {value for _, _, value in JOBS}
    client = start_proxy(clinic, provider, start, tmp_path, ",".join(unchecked))

    def reached(method, path, body=None):
        provider.requests.clear()
        client.request(method, path, json=body)
        return bool(provider.requests)

    def call_types():
        records = clinic.lines("records", "find")
        return [json.loads(record["output"])["call_type"] for record in records if record["kind"] == "prediction"]

    video = client.post("videos", json={"model": "risky", "prompt": "a"}).json()["id"]
    polls = [f"videos/{video}", f"videos/{video}/content", "vector_stores/store-1/files/file-1?model=risky"]
    assert [path for path in polls if not reached("GET", path)] == []
    # A record of a poll would precede this call's.
    client.post(CHAT, json={"model": "risky", **ASK})
    wait_until(lambda: "acompletion" in call_types())
    assert len(call_types()) == 2, call_types()
    assert [path for path, body, _ in JOBS if not reached("POST", path, body)] == []
    assert fine_tune(client, provider, "create")[1] == ["/v1/fine_tuning/jobs"]

    clinic.propose("revoke-model", "risky")
    assert not reached("POST", "videos", {"model": "risky", "prompt": "a"})
    assert not reached("GET", polls[0])
    assert reached("POST", "batches/batch-1/cancel?model=risky", {})
    assert reached("DELETE", polls[2])
    assert fine_tune(client, provider, "create")[1] == []
    assert fine_tune(client, provider, "cancel")[1] == ["/v1/fine_tuning/jobs/job-1/cancel"]


def test_no_override_or_spelling_reaches_a_revoked_model(clinic, provider, start, tmp_path):
    for model in ("risky", "did:example:safe", "broken", "old", "converse/claude", "openai/long", "short"):
        clinic.propose("authorize-model", model)
    client = start_proxy(clinic, provider, start, tmp_path)

    def reached(path, body, name="risky"):
        provider.requests.clear()
        client.post(client.base_url.join(path), json=body)
        return any(name in request for request in provider.requests)

    def subjects():
        return [record["subject"] for record in clinic.lines("records", "find") if record["kind"] == "prediction"]

    for count, route in enumerate(["deployment_id", "extra_body in responses", "model_alias_map"], 1):
        assert reached(*OVERRIDES[route])
        wait_until(lambda count=count: len(subjects()) >= count)
    assert subjects() == ["urn:model:risky"] * 3
    # On some routes, LiteLLM itself drops a model in `extra_body`. A list is refused even if all are granted.
    ignored = [route for route, request in OVERRIDES.items() if not reached(*request)]
    # Newer releases also keep the operator's `model_id`.
    expected = ["list of models"] if LITELLM < (1, 117) else ["model_id", "list of models"]
    assert [route for route in ignored if not route.startswith("extra_body")] == expected
    clinic.propose("revoke-model", "risky")
    assert [route for route, request in OVERRIDES.items() if reached(*request)] == []

    several = client.post(CHAT, json={"model": "safe,safe", **ASK})
    assert (several.status_code, "model_list" in several.text) == (403, True)

    # The operator's own `model_id`, and the word "model" in a client's data, are no overrides.
    assert reached(CHAT, {"model": "bedrock", **ASK}, "profile")
    function = {"name": "car", "parameters": {"type": "object", "properties": {"model": {"default": "risky"}}}}
    tools = [{"type": "function", "function": function}]
    assert reached(CHAT, {"model": "safe", "metadata": {"model": "risky"}, "tools": tools, **ASK})

    def status(model):
        return client.post(CHAT, json={"model": f"vllm/{model}", **ASK}).status_code

    assert [status(model) for model in ("openai/long", "openai/short", "stranger/short")] == [200, 200, 403]
    for model in ("long", "openai/short"):
        clinic.propose("authorize-model", model)
        clinic.propose("revoke-model", model)
    clinic.propose("emergency-freeze", "urn:model:groq/short")
    assert [status(model) for model in ("openai/long", "openai/short", "groq/short", "short")] == [403, 403, 403, 200]
    clinic.propose("revoke-model", "urn:model:hosted_vllm/xai/short")
    clinic.run("block", "urn:model:azure/short", "--reason", "Test")
    assert [status(model) for model in ("xai/short", "azure/short", "mistral/short")] == [403, 403, 200]

    provider.requests.clear()
    for blank in ("", None, {}):
        request = {"model": "safe", "input": "a", "extra_body": {"model": blank}}
        assert client.post("responses", json=request).status_code == 403
    for path, body in UNCHECKABLE.items():
        response = client.post(client.base_url.join(path), json=body)
        assert "ALTHING_UNCHECKED" in response.text, (path, response.text)
    assert client.post(CHAT, json={"model": "openrouter", "preset": "mine", **ASK}).status_code == 403
    for path in ("realtime", "responses"):
        url = client.base_url.join(f"{path}?model=safe").copy_with(scheme="ws")
        headers = {"Authorization": "Bearer sk-application"}
        with pytest.raises(WebSocketException), connect(str(url), additional_headers=headers, proxy=None) as session:
            session.send(json.dumps({"type": "response.create", "model": "risky", "input": "a"}))
            while True:
                session.recv(60)
    assert provider.requests == []
