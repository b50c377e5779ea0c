"""A model server under `althing run` streams to the official OpenAI client until another member casts a vote."""

import json
import os
import sys
from pathlib import Path

import openai
import pytest
from conftest import MESSAGES, Machine, client_for, status_of, wait_for_ok
from support.ports import free_port
from support.program import ALTHING

import althing_ledger


@pytest.fixture
def members(tmp_path, start):
    """Three members with separate directories. The first is the host."""
    machines = {name: Machine(tmp_path, name) for name in ("aurora", "birch", "coast")}
    for name, machine in machines.items():
        machine.run("key", "show", name, "--out", tmp_path / f"{name}.pub.json")
    host, *replicas = machines.values()
    founders, founding = [f"--founder={tmp_path / name}.pub.json" for name in machines], tmp_path / "founding.json"
    host.run("init", "--name", "Hospitals", *founders, "--url", host.url, "--out", founding)
    for replica in replicas:
        replica.run("founding", "sign", founding)
    host.run("init", "--from", founding)
    host.serve(start)
    for replica in replicas:
        replica.run("join", host.url)
    return machines.values()


def llama(port):
    model = os.environ["MODEL_GGUF"]
    return model, ["llama-server", "--offline", "-m", model, "--host", "127.0.0.1", "--port", port, "--threads", 1]


def stand_in(port):
    script = Path(__file__).with_name("provider.py")
    return script, [sys.executable, script, port]


@pytest.mark.parametrize("model_server", [stand_in, llama])
def test_a_vote_elsewhere_cuts_a_running_stream(model_server, members, start):
    aurora, birch, coast = members
    port = free_port()
    artifact, command = model_server(port)
    grant = aurora.propose("authorize-model", "smol", "--artifact", artifact)
    for member in (birch, coast):
        member.run("vote", grant, "approve")
    wrapper = start(ALTHING, "run", "smol", "--artifact", artifact, "--grace", 1, "--", *command, env=birch.env)
    wait_for_ok(port, "/health", wrapper)
    revocation = aurora.propose("revoke-model", "smol")

    endless = {"stream": True, "extra_body": {"ignore_eos": True}}
    stream = client_for(port).chat.completions.create(model="smol", messages=MESSAGES, **endless)
    assert any(next(stream).choices[0].delta.content for _ in range(10))
    coast.run("vote", revocation, "approve")
    with pytest.raises(openai.APIError):
        for chunk in stream:
            assert chunk.choices[0].finish_reason is None

    assert wrapper.wait(120) == 3
    assert status_of(port, "/health") is None
    status = birch.run("status")
    (report,) = status["stops"]
    assert (report["cause"], report["unstopped"]) == ("revoked", 0)
    # The pending stop can end the model before the entry's date, and only the confirmation covers that.
    (stop,) = status["confirmations"]
    assert [member["stopped"] for member in stop["members"] if member["member"] == "birch"] == [1]
    print(report)


def test_a_socket_of_systemd_reaches_the_command(clinic, start):
    clinic.propose("authorize-model", "triage")
    port = free_port()
    # The call that a daemon makes, from systemd's own library.
    server = """
import ctypes, socket
assert ctypes.CDLL("libsystemd.so.0").sd_listen_fds(0) == 1
connection, _ = socket.socket(fileno=3).accept()
connection.recv(4096)
connection.sendall(b"HTTP/1.0 200 OK\\r\\n\\r\\n")
"""
    places = [f"--setenv=ALTHING_{place}" for place in ("LEDGER", "KEYS", "STATE")]
    activate = ["systemd-socket-activate", f"--listen=127.0.0.1:{port}", *places]
    wrapper = start(*activate, ALTHING, "run", "triage", "--", sys.executable, "-c", server, env=clinic.env)
    wait_for_ok(port, "/", wrapper)
    assert wrapper.wait(120) == 0


def test_audited_records_and_cuts_a_stream_of_the_openai_client(clinic, provider, monkeypatch):
    for name, value in {
        "URL": clinic.url,
        "TOKEN": clinic.token("record"),
        "STATE": clinic.env["ALTHING_STATE"],
    }.items():
        monkeypatch.setenv(f"ALTHING_{name}", value)
    clinic.propose("authorize-model", "gpt-4o")
    chat = althing_ledger.audited("gpt-4o")(
        client_for(provider.server_port).chat.completions.create
    )
    with chat(model="gpt-4o", messages=MESSAGES, stream=True) as stream:
        assert isinstance(stream, openai.Stream) and next(stream)
        clinic.propose("revoke-model", "gpt-4o")
        with pytest.raises(althing_ledger.NotAllowed):
            list(stream)
        assert stream.response.is_closed
    (record,) = clinic.lines("records", "find", "--request", althing_ledger.last_request())
    assert json.loads(record["output"])["output"][0]["choices"][0]["delta"]["content"] == "a"
    assert clinic.run("status")["stops"][0]["stopped_at"]
