"""The init containers that Istio and GKE put in front of a pod's own, and a webhook that injects them as they do."""

import base64
import json
import ssl
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer

ISTIO = "docker.io/istio/proxyv2"
GKE = "us-central1-artifactregistry.gcr.io/gke-release/gke-release/gcs-fuse-csi-driver-sidecar-mounter"
REPOSITORIES = [ISTIO, GKE]


def unprivileged(user):
    return {
        "runAsUser": user,
        "runAsGroup": user,
        "allowPrivilegeEscalation": False,
        "readOnlyRootFilesystem": True,
        "capabilities": {"drop": ["ALL"]},
    }


# With Istio's CNI plugin, this takes the place of `istio-init`, which needs root.
ISTIO_INIT = {
    "name": "istio-validation",
    "image": f"{ISTIO}:1.28.0",
    "args": ["istio-iptables", "--run-validation", "--skip-rule-apply"],
    "securityContext": unprivileged(1337),
}
ISTIO_PROXY = {
    "name": "istio-proxy",
    "image": f"{ISTIO}:1.28.0",
    "args": ["proxy", "sidecar"],
    "restartPolicy": "Always",
    "lifecycle": {"preStop": {"exec": {"command": ["pilot-agent", "request", "POST", "drain"]}}},
    "volumeMounts": [{"name": "istio-envoy", "mountPath": "/etc/istio/proxy"}],
    "securityContext": unprivileged(1337),
}
GCS_FUSE = {
    "name": "gke-gcsfuse-sidecar",
    "image": f"{GKE}:v1.17.0@sha256:{'0' * 64}",
    "restartPolicy": "Always",
    "volumeMounts": [{"name": f"gke-gcsfuse-{use}", "mountPath": f"/gcsfuse-{use}"} for use in ("tmp", "buffer")],
    "securityContext": unprivileged(65534),
}


def inject(pod, *containers):
    spec = pod["spec"]
    mounts = [mount for container in containers for mount in container.get("volumeMounts", [])]
    volumes = [{"name": mount["name"], "emptyDir": {}} for mount in mounts]
    added = {"initContainers": [*containers, *spec["initContainers"]], "volumes": spec["volumes"] + volumes}
    return pod | {"spec": spec | added}


class IstioInjector(BaseHTTPRequestHandler):
    def do_POST(self):
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        request = review.pop("request")
        spec = inject(request["object"], ISTIO_INIT, ISTIO_PROXY)["spec"]
        patch = json.dumps([{"op": "replace", "path": "/spec", "value": spec}])
        review["response"] = {
            "uid": request["uid"],
            "allowed": True,
            "patchType": "JSONPatch",
            "patch": base64.b64encode(patch.encode()).decode(),
        }

        body = json.dumps(review).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


@contextmanager
def injecting_istio(cluster, tls):
    """Has the API server send each new pod with the label `app` through the injector."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tls.chain, tls.key)
    with HTTPServer(("127.0.0.1", 0), IstioInjector) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        webhook = {
            "name": "injector.mesh.example",
            "clientConfig": {
                "url": f"https://127.0.0.1:{server.server_port}",
                "caBundle": base64.b64encode(tls.ca.read_bytes()).decode(),
            },
            "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}],
            "objectSelector": {"matchExpressions": [{"key": "app", "operator": "Exists"}]},
            "admissionReviewVersions": ["v1"],
            "sideEffects": "None",
        }
        configuration = {
            "apiVersion": "admissionregistration.k8s.io/v1",
            "kind": "MutatingWebhookConfiguration",
            "metadata": {"name": "injector"},
            "webhooks": [webhook],
        }
        cluster.kubectl("create", "--filename=-", document=configuration)
        try:
            yield
        finally:
            server.shutdown()
