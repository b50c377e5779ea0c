"""Follows docs/guides/litellm.md with a real Ollama, and then tries every name and route for a revoked model.

Ollama looks up its registry, so `.ci/integrations` runs this in a network namespace that has only loopback.
"""

import json
import os
import subprocess
import sys
import tempfile
from contextlib import contextmanager
from itertools import product
from pathlib import Path

import httpx
from conftest import MESSAGES, wait_for_ok
from support.program import ROOT
from support.waiting import wait_until

sys.path.insert(0, str(ROOT / "tests/manual"))
from examples import Reader, program  # noqa: E402

GUIDE = ROOT / "docs/guides/litellm.md"
OLLAMA_PORT = 11434
OLLAMA = f"http://127.0.0.1:{OLLAMA_PORT}"

# Without a chat template or a penalty, the model continues this prompt without end.
MODEL_SETTINGS = "TEMPLATE {{ .Prompt }}\nPARAMETER repeat_penalty 1\nPARAMETER num_thread 1\n"
ENDLESS = {"prompt": "red green " * 20 + "red", "temperature": 0}

ASK = {"messages": MESSAGES, "max_tokens": 2}
GEMINI = {"contents": [{"role": "user", "parts": [{"text": "a"}]}], "generationConfig": {"maxOutputTokens": 2}}

# A route takes the model from its path if that has a `{}`, and otherwise from the request.
ROUTES = [
    ("/v1/chat/completions", ASK),
    ("/v1/chat/completions", ASK | {"stream": True}),
    ("/v1/completions", {"prompt": "a", "max_tokens": 2}),
    ("/v1/responses", {"input": "a", "max_output_tokens": 16}),
    ("/v1/messages", ASK),
    ("/v1/messages", ASK | {"stream": True}),
    ("/v1/embeddings", {"input": "a"}),
    ("/queue/chat/completions", ASK | {"priority": 0}),
    ("/engines/{}/chat/completions", ASK),
    ("/openai/deployments/{}/chat/completions", ASK),
    ("/v1beta/models/{}:generateContent", GEMINI),
    ("/v1beta/models/{}:streamGenerateContent?alt=sse", GEMINI),
]

# Ollama takes each of these for `scribe`.
SPELLINGS = ["scribe:latest", "Scribe", "library/scribe", "registry.ollama.ai/library/scribe:latest"]


def require_only_loopback():
    links = json.loads(subprocess.check_output(["ip", "-json", "link", "show", "up"]))
    if [link["ifname"] for link in links if link] != ["lo"]:
        sys.exit("Ollama looks up its registry, so run this with .ci/integrations, which cuts off the network")


def run_quietly(*command, **options):
    result = subprocess.run(command, capture_output=True, text=True, check=False, **options)
    assert result.returncode == 0, result.stderr


@contextmanager
def ollama_with_two_models(directory):
    environment = os.environ | {"HOME": str(directory), "OLLAMA_HOST": OLLAMA}
    with (directory / "ollama.log").open("w") as log:
        server = subprocess.Popen(["ollama", "serve"], env=environment, stdout=log, stderr=log)
    try:
        wait_for_ok(OLLAMA_PORT, "/", server)
        for name in "sepsis", "scribe":
            # Ollama loads models with the same weights as one, so each gets a file of its own.
            weights = directory / f"{name}.gguf"
            run_quietly("gguf-new-metadata", "--general-name", name, os.environ["MODEL_GGUF"], weights)
            (directory / "Modelfile").write_text(f"FROM {weights}\n{MODEL_SETTINGS}")
            run_quietly("ollama", "create", name, cwd=directory, env=environment)
        yield
    finally:
        server.terminate()
        server.wait()


def loaded_models():
    return [model["name"] for model in httpx.get(f"{OLLAMA}/api/ps").json()["models"]]


def call(client, name, path, body):
    if "{}" not in path:
        body = body | {"model": name}
    return client.post(path.format(name), json=body)


def names_for_scribe(client):
    """The wildcard's name, the alias, and the id and the provider's name of the alias's deployment."""
    deployments = client.get("/model/info").json()["data"]
    (alias,) = [deployment for deployment in deployments if deployment["model_name"] == "assistant"]
    return ["ollama/scribe", "assistant", alias["model_info"]["id"], alias["litellm_params"]["model"]]


def everything_answers_once_approved_again(reader, client):
    """Shows that the later refusals are Althing's."""
    reader.run("althing propose authorize-model scribe --title Again --as clinic --no-input")
    reader.run("althing vote scribe approve --as clinic --no-input")
    reader.run("althing vote scribe approve --as lab --no-input")
    for name, (path, body) in product(names_for_scribe(client), ROUTES):
        # LiteLLM's provider `ollama_chat` has no embeddings.
        if "embeddings" in path and name != "ollama/scribe":
            continue
        response = call(client, name, path, body)
        assert response.status_code == 200, (name, path, response.text)
    for spelling in SPELLINGS:
        assert httpx.post(f"{OLLAMA}/api/show", json={"model": spelling}).status_code == 200, spelling
    assert "scribe:latest" in loaded_models()


def a_revocation_cuts_a_stream(reader, client):
    with client.stream("POST", "/v1/completions", json=ENDLESS | {"model": "ollama/scribe", "stream": True}) as stream:
        lines = stream.iter_lines()
        next(lines)
        for member in "clinic", "lab":
            reader.execute(f"althing stop scribe --revoke --reason Again --as {member} --no-input")
        assert "may not run" in "".join(lines)

    # Ollama unloads a model only when it has no request left.
    reader.run("ollama stop scribe")
    wait_until(lambda: "scribe:latest" not in loaded_models())


def only_the_other_model_answers(client):
    names = names_for_scribe(client) + [f"ollama/{spelling}" for spelling in SPELLINGS]
    for name, (path, body) in product(names, ROUTES):
        response = call(client, name, path, body)
        # The queue of LiteLLM 1.108 gives every error the status 400.
        assert response.status_code in ((400, 403) if "queue" in path else (403,)), (name, path, response.text)
        assert "may not run" in response.text, (name, path, response.text)

    answer = call(client, "ollama/sepsis", "/v1/completions", ENDLESS | {"max_tokens": 4})
    assert "green" in answer.json()["choices"][0]["text"]
    # Any request for the revoked model would have loaded it again.
    assert loaded_models() == ["sepsis:latest"]


def main():
    require_only_loopback()
    with (
        tempfile.TemporaryDirectory() as directory,
        ollama_with_two_models(Path(directory)),
        Reader(Path(directory), program()) as reader,
    ):
        reader.follow(GUIDE)
        url = f"http://127.0.0.1:{reader.ports['4001']}"
        with httpx.Client(base_url=url, headers={"Authorization": "Bearer sk-practice"}, timeout=300) as client:
            everything_answers_once_approved_again(reader, client)
            a_revocation_cuts_a_stream(reader, client)
            only_the_other_model_answers(client)
    print(f"ok      {os.path.relpath(GUIDE)}")


if __name__ == "__main__":
    main()
