"""The commands of docs/guides/kubernetes.md, against the real control plane. The pods run under runc."""

import base64
import shlex
import socket
import ssl
import sys
from contextlib import ExitStack

import yaml
from node import is_ready, wait_for_server
from release import RELEASE, Member, released
from support.processes import run
from support.program import ROOT
from support.waiting import wait_until

sys.path.append(str(ROOT / "tests/manual"))

from examples import Reader  # noqa: E402

HOST = "http://127.0.0.1:9460"


class Operator(Reader):
    """Follows the guide, and does the kubelet's part: it starts the server's pod, and carries out `kubectl exec`."""

    def __init__(self, directory, program, node, containers):
        super().__init__(directory, program)
        self.node = node
        self.containers = containers

    def step(self, command, *arguments):
        result = super().step(command, *arguments)
        if command.startswith("helm install"):
            self.start_server()
        return result

    def start_server(self):
        pod = self.node.cluster.pod("althing", "app.kubernetes.io/name=althing")
        server = self.containers.enter_context(self.node.running(pod))
        wait_for_server(pod, server)
        # If the guide names another pod or container, the real `kubectl exec` runs, and fails.
        prefix = f"kubectl -n althing exec {pod['metadata']['name']} -c {pod['spec']['containers'][0]['name']} --"
        self.stand_ins[prefix] = shlex.join(map(str, server.exec_command()))


def verify_as_prometheus(cluster):
    """Connects to the server with the TLS settings of the ServiceMonitor that the guide's values give."""
    values = run("helm", "get", "values", "althing", "--namespace=althing", "--output=yaml", env=cluster.env)
    template = ["helm", "template", "althing", ROOT / "deploy/chart", "--namespace=althing", "--values=-"]
    monitor = run(*template, "--set=metrics.tokenSecret=t", "--show-only=templates/servicemonitor.yaml", input=values)
    settings = yaml.safe_load(monitor)["spec"]["endpoints"][0]["tlsConfig"]

    reference = settings["ca"]["secret"]
    ca = cluster.get("althing", "secret", reference["name"])["data"][reference["key"]]
    context = ssl.create_default_context(cadata=base64.b64decode(ca).decode())
    with socket.create_connection(("127.0.0.1", 8460)) as connection:
        context.wrap_socket(connection, server_hostname=settings["serverName"]).close()


def test_the_guide_leads_to_a_model_that_a_vote_starts_and_stops(cluster, node, program, tls, tmp_path):
    aurora = Member(program, tmp_path, "aurora", tls.ca)
    with ExitStack() as processes:
        clinic = processes.enter_context(Operator(tmp_path, program, node, processes))

        # What the guide starts from: a member of a group, the release files, a clone and a certificate.
        founding = tmp_path / "founding.json"
        clinic.run("althing key new clinic")
        public_keys = [aurora.public_key, tmp_path / "home/.local/share/althing/keys/clinic.pub.json"]
        founders = [f"--founder={key}" for key in public_keys]
        aurora.run("init", "--name", "Hospitals", *founders, "--url", HOST, "--out", founding)
        clinic.run(f"althing founding sign {founding}")
        group = aurora.run("init", "--from", founding)["ledger"]
        processes.enter_context(aurora.serving("--listen", HOST.removeprefix("http://")))
        clinic.run(f"althing join {HOST} --group {group}")
        clinic.run(f"export LEDGER_ID={group} KUBECONFIG={cluster.env['KUBECONFIG']}")
        files = {"dist": RELEASE, "deploy": ROOT / "deploy", "server.pem": tls.chain, "server.key": tls.key}
        for name, source in (files | {"ca.crt": tls.ca}).items():
            (tmp_path / "work" / name).symlink_to(source)

        # There is no registry, so the image is pushed to a directory.
        pushed = f"oci:{tmp_path}/registry"
        clinic.stand_ins = {
            "https://ledger.aurora.example": HOST,
            "docker://registry.example/althing": pushed,
            "-amd64.oci.tar": "-" + released("*.oci.tar").name.rpartition("-")[2],
        }
        clinic.follow(ROOT / "docs/guides/kubernetes.md")
        verify_as_prometheus(cluster)

        pod = cluster.pod("models", "app=triage")
        tag = pod["spec"]["initContainers"][0]["image"].rpartition(":")[2]
        run("skopeo", "inspect", f"{pushed}:{tag}")
        plain = ["--namespace=models", "run", "plain", "--image=triage", "--dry-run=server"]
        wait_until(lambda: "must have the command" in cluster.try_kubectl(*plain).stderr)

        model = processes.enter_context(node.running(pod))
        wait_until(lambda: "the group never allowed it" in model.log.read_text())
        clinic.run(f"althing vote {aurora.propose('authorize-model', 'triage')} approve")
        wait_until(lambda: is_ready(pod))
        clinic.run(f"althing vote {aurora.propose('revoke-model', 'triage')} approve")
        wait_until(lambda: not is_ready(pod))
        assert model.is_running()
