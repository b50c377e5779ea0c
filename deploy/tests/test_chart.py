"""The chart and the example model, as pods from the real control plane that run under runc."""

import json
import ssl
import subprocess
import urllib.request

import pytest
import yaml
from node import is_ready, wait_for_server
from release import Member, released
from support.processes import attempt, output
from support.program import ROOT
from support.waiting import wait_until

RESTRICTED = "pod-security.kubernetes.io/enforce=restricted"
SERVER = "app.kubernetes.io/name=althing"
VALUES = {"image": {"repository": "registry.example/althing"}, "machineKeySecret": "machine-key", "tlsSecret": "tls"}
JOIN = {"join": {"url": "https://host.example", "group": "0" * 64}}


def prepare(cluster, namespace, member, tls):
    cluster.create_namespace(namespace, RESTRICTED)
    secret = ["--namespace", namespace, "create", "secret"]
    cluster.kubectl(*secret, "generic", "machine-key", f"--from-file={member.directory}/keys/machines")
    cluster.kubectl(*secret, "tls", "tls", f"--cert={tls.chain}", f"--key={tls.key}")
    cluster.kubectl("--namespace", namespace, "create", "configmap", "ca", f"--from-file={tls.ca}")


def found(*members, url):
    """Returns a founding that everyone has signed. The first member is the host."""
    file = members[0].directory / "founding.json"
    founders = [f"--founder={member.public_key}" for member in members]
    members[0].run("init", "--name", "Hospitals", *founders, "--url", url, "--out", file)
    for member in members[1:]:
        member.run("founding", "sign", file)
    return file


def inside(container, *arguments):
    """Like `kubectl exec`."""
    return json.loads(output(container.execute("althing", "--json", *arguments)))


def replacement(cluster, namespace, server):
    assert server.terminate() == 0
    cluster.kubectl("--namespace", namespace, "delete", "pod", "althing-0")
    return cluster.pod(namespace, SERVER)


def test_a_vote_at_other_members_stops_the_model_and_the_member_confirms(cluster, node, program, tls, tmp_path):
    aurora, clinic, eir = (Member(program, tmp_path, name, tls.ca) for name in ("aurora", "clinic", "eir"))
    url = "https://127.0.0.1:9460"
    host = ["--listen", "127.0.0.1:9460", "--tls-cert", tls.chain, "--tls-key", tls.key]
    group = aurora.run("init", "--from", found(aurora, clinic, eir, url=url))["ledger"]

    def decide(*proposal):
        proposal_id = aurora.propose(*proposal)
        eir.run("vote", proposal_id, "approve")
        return proposal_id

    def confirmation(proposal_id):
        (stop,) = [stop for stop in aurora.run("status")["confirmations"] if stop["proposal"] == proposal_id]
        return next(member["outcome"] for member in stop["members"] if member["member"] == "clinic")

    prepare(cluster, "althing", clinic, tls)
    cluster.create_namespace("models", RESTRICTED)
    values = {"join": {"url": url, "group": group}, "caConfigMap": "ca", "admission": {"namespaces": ["models"]}}
    cluster.install("althing", VALUES | values)
    server_pod = cluster.pod("althing", SERVER)

    with aurora.serving(*host), node.running(server_pod) as server:
        eir.run("join", url, "--group", group)
        wait_for_server(server_pod, server)
        token = inside(server, "token", "create", "models", "--scope", "record")["secret"]
        client = [f"--from-literal=token={token}", f"--from-file={tls.ca}"]
        cluster.kubectl("--namespace=models", "create", "secret", "generic", "althing-client", *client)
        plain = ["--namespace=models", "run", "plain", "--image=triage", "--dry-run=server"]
        cluster.kubectl("label", "namespace", "models", "pod-security.kubernetes.io/enforce-")
        wait_until(lambda: "must have the command" in cluster.try_kubectl(*plain).stderr)
        cluster.kubectl("label", "namespace", "models", RESTRICTED)
        cluster.kubectl("--namespace=models", "apply", "--filename", ROOT / "examples/kubernetes/model.yaml")
        model_pod = cluster.pod("models", "app=triage")

        with node.running(model_pod) as model:
            wait_until(lambda: "the group never allowed it" in model.log.read_text())
            assert not is_ready(model_pod)
            decide("authorize-model", "triage", "--scope", "environment=prod")
            wait_until(lambda: is_ready(model_pod))

            revocation = decide("revoke-model", "triage")
            wait_until(lambda: confirmation(revocation) == "stopped")
            assert not is_ready(model_pod)

            decide("authorize-model", "triage", "--scope", "environment=prod")
            wait_until(lambda: is_ready(model_pod))
            model.terminate()
        assert inside(server, "leases")["leases"] == []
        server_pod = replacement(cluster, "althing", server)

    # The host is down now, and fsGroup has changed the mode of every file on the volume.
    with node.running(server_pod) as server:
        wait_for_server(server_pod, server)
        cluster.kubectl("--namespace=models", "delete", "pod", model_pod["metadata"]["name"])
        model_pod = cluster.pod("models", "app=triage")
        with node.running(model_pod), aurora.serving(*host):
            wait_until(lambda: is_ready(model_pod))
            revocation = decide("revoke-model", "triage")
            wait_until(lambda: confirmation(revocation) == "stopped")
            assert not is_ready(model_pod)
        inside(server, "records", "verify")


def test_a_host_is_founded_in_the_cluster_then_upgraded_and_restored(cluster, node, program, tls, tmp_path):
    aurora, clinic = (Member(program, tmp_path, name, tls.ca) for name in ("aurora", "clinic"))
    url = "https://127.0.0.1:8460"
    founding = f"--set-file=founding={found(aurora, clinic, url=url)}"
    values = VALUES | {"url": url, "caConfigMap": "ca"}
    prepare(cluster, "host", aurora, tls)
    cluster.install("host", values, founding)
    pod = cluster.pod("host", SERVER)

    def grant(subject):
        clinic.run("vote", aurora.propose("authorize-model", subject), "approve")
        assert clinic.run("check", subject)["allowed"]

    with node.running(pod) as server:
        wait_for_server(pod, server)
        # The member that hosts votes from a machine of its own, because the pod has no voting key.
        for member in (aurora, clinic):
            member.run("join", url)
        grant("first")
        token = inside(server, "token", "create", "prometheus", "--scope", "read")["secret"]
        assert server.terminate() == 0

    cluster.install("host", values | {"extraArgs": ["--max-staleness=4h"]}, founding)
    wait_until(lambda: cluster.pod("host", SERVER)["metadata"]["uid"] != pod["metadata"]["uid"])
    pod = cluster.pod("host", SERVER)
    with node.running(pod) as server:
        wait_for_server(pod, server)
        grant("second")
        inside(server, "verify")
        backup = tmp_path / "backup"
        with backup.open("wb") as file:
            subprocess.run(server.exec_command("althing", "backup", "-"), stdout=file, check=True)
        grant("third")
        assert server.terminate() == 0

    # In the manual's order, so that no new pod founds the ledger again.
    notes = cluster.install("host", {"restore": True}, "--reuse-values")
    assert "no namespace is governed" in notes
    wait_until(lambda: "restore" in cluster.pod("host", SERVER)["spec"]["initContainers"][0]["args"])
    cluster.kubectl("--namespace=host", "delete", "pvc/data-althing-0", "pod/althing-0")
    pod = cluster.pod("host", SERVER)
    with backup.open("rb") as file, node.running(pod, attached=file) as server:
        # The members' replicas return what the backup lacks.
        wait_until(lambda: all(member.run("status") for member in (aurora, clinic)) and is_ready(pod))
        assert inside(server, "check", "third")["allowed"]

        monitor = render(values | JOIN | {"metrics": {"tokenSecret": "metrics"}})["ServiceMonitor"]
        (endpoint,) = monitor["spec"]["endpoints"]
        service = cluster.get("host", "service", "althing")
        assert monitor["spec"]["selector"]["matchLabels"].items() <= service["metadata"]["labels"].items()
        assert service["spec"]["selector"].items() <= pod["metadata"]["labels"].items()
        (port,) = [port["port"] for port in service["spec"]["ports"] if port["name"] == endpoint["port"]]
        address = f"{endpoint['scheme']}://127.0.0.1:{port}{endpoint['path']}"
        request = urllib.request.Request(address, headers={"Authorization": f"Bearer {token}"})
        with urllib.request.urlopen(request, context=ssl.create_default_context(cafile=tls.ca)) as metrics:
            assert "althing_authorization_ready 1" in metrics.read().decode()


def template(values):
    command = ["helm", "template", "althing", released("althing-chart-*.tgz"), "--namespace=althing", "--values=-"]
    return attempt(*command, input=json.dumps(values))


def render(values):
    return {document["kind"]: document for document in yaml.safe_load_all(output(template(values)))}


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"image": {"repository": ""}}, "set image.repository"),
        ({"machineKeySecret": ""}, "set machineKeySecret"),
        ({"tlsSecret": ""}, "set tlsSecret"),
        ({"join": {}}, "set exactly one of"),
        ({"founding": "{}"}, "set exactly one of"),
        ({"join": {"url": "https://host.example"}}, "set join.group"),
        ({"admission": {"namespaces": ["althing"]}}, "the server's own namespace"),
        ({"admission": {"namespaces": "models"}}, "want array"),
        # A typing error must not leave a namespace ungoverned.
        ({"admission": {"namespace": ["models"]}}, "'namespace' not allowed"),
        ({"admision": {"namespaces": ["models"]}}, "'admision' not allowed"),
    ],
)
def test_wrong_values_are_refused_by_name(changes, message):
    result = template(VALUES | JOIN | changes)
    assert result.returncode != 0
    assert message in result.stderr


@pytest.mark.parametrize(("changes", "is_shared"), [({}, False), ({"shareUse": True}, True)])
def test_the_server_shares_its_use_only_if_a_value_says_so(changes, is_shared):
    pod = render(VALUES | JOIN | changes)["StatefulSet"]["spec"]["template"]["spec"]
    assert ("--share-use" in pod["containers"][0]["args"]) == is_shared
