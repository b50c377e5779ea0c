"""The example pod with a real model under gunicorn, in a namespace where a service mesh injects its sidecar."""

import json
import os
import shutil
import urllib.request
from pathlib import Path

import pytest
from containers import Image
from node import is_ready, wait_for_server
from release import Member
from sidecars import ISTIO, injecting_istio
from support.processes import run
from support.program import ROOT
from support.waiting import wait_until
from test_chart import RESTRICTED, SERVER, VALUES, found, inside, prepare

EXAMPLE = ROOT / "examples/kubernetes/model.yaml"


@pytest.fixture
def mesh_node(node, tmp_path):
    """Has the real model as the example's image. BusyBox stands in for Istio's programs."""
    busybox = node.images["registry.example/triage"].root
    entrypoint = ["/busybox", "sh", "-c", '[ "$0" != proxy ] || exec /busybox sleep 3600']
    node.images[ISTIO] = Image(busybox, {"Env": [], "Entrypoint": entrypoint})

    root = tmp_path / "embeddings"
    run("cp", "-a", os.environ["MODEL_ROOT"], root)
    shutil.copy(Path(__file__).with_name("model_server.py"), root / "usr/bin/model-server")
    (root / "usr/bin/model-server").chmod(0o755)
    node.images["registry.example/triage"] = Image(root, {"Env": ["PATH=/usr/bin", "ORT_DISABLE_TELEMETRY=1"]})
    return node


def embed(text):
    with urllib.request.urlopen("http://127.0.0.1:8000/embed", text.encode()) as response:
        return json.load(response)


def similarity(first, second):
    return sum(a * b for a, b in zip(embed(first), embed(second), strict=True))


def test_a_vote_stops_a_real_model_whose_pod_has_an_injected_sidecar(cluster, mesh_node, program, tls, tmp_path):
    aurora, clinic = (Member(program, tmp_path, name, tls.ca) for name in ("aurora", "clinic"))
    url = "https://127.0.0.1:8460"
    founding = f"--set-file=founding={found(aurora, clinic, url=url)}"
    admission = {"namespaces": ["models"], "exemptImages": [ISTIO]}
    prepare(cluster, "althing", aurora, tls)
    cluster.create_namespace("models")
    cluster.install("althing", VALUES | {"url": url, "caConfigMap": "ca", "admission": admission}, founding)
    server_pod = cluster.pod("althing", SERVER)

    def decide(*proposal):
        clinic.run("vote", aurora.propose(*proposal), "approve")

    def outcome():
        (stop,) = inside(server, "status")["confirmations"]
        return next(member["outcome"] for member in stop["members"] if member["member"] == "aurora")

    with mesh_node.running(server_pod) as server, injecting_istio(cluster, tls):
        wait_for_server(server_pod, server)
        for member in (aurora, clinic):
            member.run("join", url)
        decide("authorize-model", "triage", "--scope", "environment=prod")
        token = inside(server, "token", "create", "models", "--scope", "record")["secret"]
        client = [f"--from-literal=token={token}", f"--from-file={tls.ca}"]
        cluster.kubectl("--namespace=models", "create", "secret", "generic", "althing-client", *client)

        plain = ["--namespace=models", "run", "plain", "--image=triage", "--dry-run=server"]
        wait_until(lambda: "must have the command" in cluster.try_kubectl(*plain).stderr)
        cluster.kubectl("label", "namespace", "models", RESTRICTED)
        cluster.kubectl("--namespace=models", "apply", "--filename", EXAMPLE)
        pod = cluster.pod("models", "app=triage")
        names = [container["name"] for container in pod["spec"]["initContainers"]]
        assert names == ["istio-validation", "istio-proxy", "althing"]

        with mesh_node.running(pod) as model:
            wait_until(lambda: is_ready(pod) or not model.is_running())
            complaint = "The patient has chest pain."
            assert similarity(complaint, "His heart hurts.") > similarity(complaint, "The invoice is overdue.") + 0.1
            wait_until(lambda: model.programs().count("model-server") == 3)

            decide("revoke-model", "triage")
            wait_until(lambda: outcome() == "stopped")
            assert model.programs() == ["althing"]
            assert not is_ready(pod)
            assert model.terminate() == 143
