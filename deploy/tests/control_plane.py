"""A real etcd, kube-apiserver and kube-controller-manager."""

import json
import os
import secrets
from contextlib import ExitStack, contextmanager

from release import Certificate, released
from support.processes import attempt, background, output
from support.waiting import wait_until


class ControlPlane:
    def __init__(self, directory):
        self.directory = directory
        self.env = {"PATH": os.environ["PATH"], "HOME": str(directory), "KUBECONFIG": str(directory / "kubeconfig")}

    def try_kubectl(self, *arguments, document=None):
        return attempt("kubectl", *arguments, env=self.env, input=json.dumps(document))

    def kubectl(self, *arguments, document=None):
        return output(self.try_kubectl(*arguments, document=document))

    def get(self, namespace, *arguments):
        return json.loads(self.kubectl("--namespace", namespace, "get", "--output=json", *arguments))

    def pod(self, namespace, selector):
        """Waits until a controller has created the pod."""
        (pod,) = wait_until(lambda: self.get(namespace, "pods", "--selector", selector)["items"])
        return pod

    def create_namespace(self, name, *labels):
        self.kubectl("create", "namespace", name)
        for label in labels:
            self.kubectl("label", "namespace", name, label)
        wait_until(lambda: self.get(name, "serviceaccounts")["items"])

    def install(self, namespace, values, *options):
        """Installs or upgrades the released chart, as the release `althing`."""
        command = ["helm", "upgrade", "--install", "althing", released("althing-chart-*.tgz"), "--namespace", namespace]
        return output(attempt(*command, "--values=-", *options, env=self.env, input=json.dumps(values)))


@contextmanager
def start(directory):
    cluster = ControlPlane(directory)
    tls = Certificate(directory)
    token = secrets.token_hex()
    (directory / "tokens.csv").write_text(f"{token},admin,admin,system:masters\n")
    server = {"server": "https://127.0.0.1:6443", "certificate-authority": str(tls.ca)}
    kubeconfig = {
        "apiVersion": "v1",
        "kind": "Config",
        "current-context": "test",
        "clusters": [{"name": "test", "cluster": server}],
        "users": [{"name": "test", "user": {"token": token}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
    }
    (directory / "kubeconfig").write_text(json.dumps(kubeconfig))
    (directory / "kubeconfig").chmod(0o600)

    with ExitStack() as processes:

        def spawn(program, *options):
            log = processes.enter_context((directory / f"{program}.log").open("w"))
            return processes.enter_context(background(program, *options, env=cluster.env, stdout=log, stderr=log))

        def is_ready():
            assert api.poll() is None, (directory / "kube-apiserver.log").read_text()[-2000:]
            return cluster.try_kubectl("get", "--raw=/readyz").returncode == 0

        spawn("etcd", "--data-dir", directory / "etcd")
        api = spawn(
            "kube-apiserver",
            "--etcd-servers=http://127.0.0.1:2379",
            "--bind-address=127.0.0.1",
            "--advertise-address=127.0.0.1",
            "--endpoint-reconciler-type=none",
            "--service-cluster-ip-range=10.96.0.0/24",
            "--authorization-mode=RBAC",
            # No controller runs that would release a deleted claim.
            "--disable-admission-plugins=StorageObjectInUseProtection",
            f"--token-auth-file={directory}/tokens.csv",
            f"--tls-cert-file={tls.chain}",
            f"--tls-private-key-file={tls.key}",
            "--service-account-issuer=https://127.0.0.1:6443",
            f"--service-account-key-file={tls.chain}",
            f"--service-account-signing-key-file={tls.key}",
        )
        wait_until(is_ready)
        spawn(
            "kube-controller-manager",
            f"--kubeconfig={directory}/kubeconfig",
            "--leader-elect=false",
            "--secure-port=0",
            "--controllers=deployment,replicaset,statefulset,serviceaccount,validatingadmissionpolicy-status-controller",
        )
        yield cluster
