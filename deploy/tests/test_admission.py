"""The admission policy, as the real API server applies it to changes of the example pod."""

import copy

import pytest
import yaml
from sidecars import GCS_FUSE, ISTIO_INIT, ISTIO_PROXY, REPOSITORIES, inject
from support.program import ROOT
from support.waiting import wait_until

VALUES = {
    "image": {"repository": "registry.example/althing"},
    "join": {"url": "https://host.example", "group": "0" * 64},
    "machineKeySecret": "machine-key",
    "tlsSecret": "tls",
    "admission": {
        "namespaces": ["governed"],
        "serverUrl": "https://althing.althing.svc:8460",
        "exemptImages": ["registry.example:5000/mesh", *REPOSITORIES],
    },
}
EXAMPLE = yaml.safe_load((ROOT / "examples/kubernetes/model.yaml").read_text())["spec"]["template"]["spec"]
(COPIER,) = EXAMPLE["initContainers"]
(MODEL,) = EXAMPLE["containers"]
PLAIN = {"name": "plain", "image": "registry.example/triage:1.2"}
MESH = {"name": "mesh", "image": "registry.example:5000/mesh:1"}
WRAPPED = {"name": "second"} | {key: MODEL[key] for key in ("image", "command", "args", "env", "volumeMounts")}
PROGRAM = "/althing-bin/althing"
MOUNT = {"name": "althing-bin", "mountPath": "/althing-bin", "readOnly": True}
WRITER = {"volumeMounts": [MOUNT | {"readOnly": False}]}
SIDECAR = MESH | {"restartPolicy": "Always"}
EXEC = {"exec": {"command": ["model-server"]}}


def pod(name="triage", **changes):
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": copy.deepcopy(EXAMPLE) | changes}


def model(**changes):
    return pod(containers=[MODEL | changes])


def copier(**changes):
    return pod(initContainers=[COPIER | changes])


def copier_mounting(*paths):
    mounts = [{"name": "althing-state", "mountPath": path} for path in paths]
    return copier(volumeMounts=COPIER["volumeMounts"] + mounts)


def options(*words):
    return model(command=[PROGRAM, "run", "triage", "--resume", *words, "--"])


def create(cluster, document, *flags, namespace="governed"):
    return cluster.try_kubectl("create", "--namespace", namespace, "--filename=-", *flags, document=document)


def assert_verdict(result, refusal):
    if refusal is None:
        assert result.returncode == 0, result.stderr
    else:
        assert result.returncode != 0
        assert "ValidatingAdmissionPolicy 'althing.admission'" in result.stderr
        assert refusal in result.stderr


@pytest.fixture(scope="module", autouse=True)
def policy(cluster):
    cluster.create_namespace("admission")
    cluster.create_namespace("governed")
    assert_verdict(create(cluster, pod("older", containers=[PLAIN])), None)
    assert "Governed namespaces: governed" in cluster.install("admission", VALUES)
    wait_until(lambda: create(cluster, pod(containers=[PLAIN]), "--dry-run=server").returncode != 0)


CASES = {
    "the example": (pod(), None),
    "every option": (options("--kind=model", "--artifact=/weights", "--grace=60", "--tolerance=300"), None),
    "a wrapped init container": (pod(initContainers=[COPIER, WRAPPED]), None),
    "an exempt sidecar": (pod(containers=[MODEL, MESH]), None),
    "Istio": (inject(pod(), ISTIO_INIT, ISTIO_PROXY), None),
    "GKE's Cloud Storage driver": (inject(pod(), GCS_FUSE), None),
    "both, and a wrapped init container": (
        inject(pod(initContainers=[COPIER, WRAPPED]), ISTIO_INIT, ISTIO_PROXY, GCS_FUSE),
        None,
    ),
    "shared processes once the copier has ended": (
        pod(initContainers=[MESH | {"name": "setup"}, COPIER, SIDECAR], shareProcessNamespace=True),
        None,
    ),
    "only exempt containers": (pod(containers=[MESH], initContainers=None, volumes=None), None),
    "Vault's injector": (copier_mounting("/vault/secrets"), None),
    "Datadog's injector": (copier_mounting("/var/run/datadog", "/var/run/datadog-2/"), None),
    "injected certificates": (copier_mounting("/usr/share/ca-certificates", "/home/app/.certs"), None),
    "a service account's token": (pod(automountServiceAccountToken=True), None),
    "another version of the copier": (copier(image=f"registry.example/althing:9@sha256:{'0' * 64}"), None),
    "a sleeping hook": (model(lifecycle={"preStop": {"sleep": {"seconds": 5}}}), None),
    "a resolver option": (pod(dnsConfig={"options": [{"name": "ndots", "value": "3"}]}), None),
    "a plain pod": (pod(containers=[PLAIN], initContainers=None, volumes=None), "plain must have the command"),
    "a plain second container": (pod(containers=[MODEL, PLAIN]), "plain must have the command"),
    "a plain init container": (pod(initContainers=[COPIER, PLAIN]), "plain must have the command"),
    "a plain sidecar": (pod(initContainers=[COPIER, PLAIN | {"restartPolicy": "Always"}]), "plain must have"),
    "a name like an exempt one": (pod(containers=[MESH | {"image": "registry.example:5000/mesh/x"}]), "mesh must have"),
    "a shell": (model(command=["sh", "-c", " ".join(MODEL["command"])]), "must have the command"),
    "the image's own program": (model(command=["althing", *MODEL["command"][1:]]), "must have the command"),
    "another subcommand": (model(command=[PROGRAM, "check", *MODEL["command"][2:]]), "must have the command"),
    "no --resume": (model(command=[PROGRAM, "run", "triage", "--kind=model", "--"]), "must have the command"),
    "options left open for args": (model(command=MODEL["command"][:-1]), "must have the command"),
    "a variable as the subject": (model(command=[PROGRAM, "run", "$(X)", "--resume", "--"]), "must have the command"),
    "a local ledger": (options("--ledger=/mine"), "must have the command"),
    "a variable as an option": (options("$(OPTION)"), "must have the command"),
    "a duration in another form": (options("--grace=1e9"), "must have the command"),
    "a long grace period": (options("--grace=61"), "at most --grace=60"),
    "a long tolerance": (options("--tolerance=301"), "at most --grace=60 and --tolerance=300"),
    "no server": (model(env=None), "must set ALTHING_URL"),
    "another server": (model(env=[{"name": "ALTHING_URL", "value": "https://mine.example"}]), "must set ALTHING_URL"),
    "a second, empty address": (model(env=[*MODEL["env"], {"name": "ALTHING_URL"}]), "must set ALTHING_URL"),
    "a host alias": (pod(hostAliases=[{"ip": "127.0.0.1", "hostnames": ["althing.althing.svc"]}]), "could redirect"),
    "another name server": (pod(dnsConfig={"nameservers": ["127.0.0.1"]}), "could redirect"),
    "another search domain": (pod(dnsConfig={"searches": ["mine.example"]}), "could redirect"),
    "no copier": (pod(initContainers=None), "exactly one init container"),
    "a late copier": (pod(initContainers=[WRAPPED, COPIER]), "second must come after"),
    "two copiers": (pod(initContainers=[COPIER, COPIER | {"name": "again"}]), "exactly one init container"),
    "a copier that keeps running": (copier(restartPolicy="Always"), "exactly one init container"),
    "a copier as a container": (pod(containers=[MODEL, COPIER], initContainers=None), "exactly one init container"),
    "a plain first init container": (pod(initContainers=[PLAIN, COPIER]), "plain must have the command"),
    "a writer before the copier": (pod(initContainers=[MESH | WRITER, COPIER]), "mesh must mount"),
    "a writer after the copier": (pod(initContainers=[COPIER, MESH | WRITER]), "mesh must mount"),
    "a writing sidecar": (pod(initContainers=[SIDECAR | WRITER, COPIER]), "mesh must mount"),
    "a wrapped writer": (pod(initContainers=[COPIER, WRAPPED | WRITER]), "second must mount"),
    "a sidecar that sees the copier": (
        pod(initContainers=[SIDECAR, COPIER], shareProcessNamespace=True),
        "mesh could replace the program",
    ),
    "a sidecar that sees the node": (pod(initContainers=[SIDECAR, COPIER], hostPID=True), "mesh could replace"),
    "a copier from elsewhere": (copier(image="registry.example/althing-fork:0.1.2"), "exactly one init container"),
    "a copier with arguments": (copier(args=["--help"]), "exactly one init container"),
    **{
        f"a copier with a mount at {path}": (copier_mounting(path), "exactly one init container")
        for path in ("/", "/usr", "/usr/", "/usr/bin", "/usr/bin/althing", "usr/bin", "//usr/bin", "/usr/./bin")
        + ("/tmp/../usr/bin", "/proc/self", "/althing-bin/althing")
    },
    "a copier with nested mounts": (copier_mounting("/links", "/links/bin"), "exactly one init container"),
    "a volume with contents": (
        pod(volumes=[{"name": "althing-bin", "configMap": {"name": "mine"}}, *EXAMPLE["volumes"][1:]]),
        "must be an emptyDir",
    ),
    "no mount": (model(volumeMounts=None), "model must mount"),
    "a writable mount": (model(volumeMounts=[MOUNT | {"readOnly": False}]), "model must mount"),
    "a part of the volume": (model(volumeMounts=[MOUNT | {"subPath": "other"}]), "model must mount"),
    "a mount over it": (model(volumeMounts=[MOUNT, {"name": "althing-state", "mountPath": PROGRAM}]), "model must"),
    "an exempt writer": (
        pod(containers=[MODEL, MESH | {"volumeMounts": [{"name": "althing-bin", "mountPath": "/out"}]}]),
        "mesh must mount",
    ),
    "a start hook": (model(lifecycle={"postStart": EXEC}), "exec probe or hook"),
    "a stop hook": (model(lifecycle={"preStop": EXEC}), "exec probe or hook"),
    "a startup probe": (model(startupProbe=EXEC), "exec probe or hook"),
    "a liveness probe": (model(livenessProbe=EXEC), "exec probe or hook"),
    "a readiness probe": (model(readinessProbe=EXEC), "exec probe or hook"),
}


@pytest.mark.parametrize("case", CASES)
def test_a_pod_is_admitted_only_if_it_starts_through_the_wrapper(case, cluster):
    document, refusal = CASES[case]
    assert_verdict(create(cluster, document, "--dry-run=server"), refusal)


def test_other_namespaces_are_left_alone(cluster):
    assert_verdict(create(cluster, pod(containers=[PLAIN]), "--dry-run=server", namespace="admission"), None)


def test_a_running_pod_cannot_gain_an_unwrapped_container(cluster):
    def patch(spec, *flags):
        command = ["patch", "--namespace=governed", "pod/running", "--patch-file=/dev/stdin", *flags]
        return cluster.try_kubectl(*command, document={"spec": spec})

    assert_verdict(create(cluster, pod("running", containers=[MODEL, MESH])), None)
    ephemeral = "--subresource=ephemeralcontainers"
    assert_verdict(patch({"ephemeralContainers": [PLAIN]}, ephemeral), "plain must have the command")
    debugger = MESH | {"name": "debugger"}
    assert_verdict(patch({"ephemeralContainers": [debugger | WRITER]}, ephemeral), "debugger must mount")
    targeted = debugger | {"targetContainerName": COPIER["name"]}
    assert_verdict(patch({"ephemeralContainers": [targeted]}, ephemeral), "debugger could replace")
    assert_verdict(patch({"ephemeralContainers": [WRAPPED | {"targetContainerName": "model"}]}, ephemeral), None)
    assert_verdict(patch({"containers": [MESH | {"image": PLAIN["image"]}]}), "mesh must have the command")
    assert_verdict(patch({"initContainers": [COPIER | {"image": PLAIN["image"]}]}), "exactly one init container")
    assert_verdict(patch({"containers": [{"name": "model", "image": "registry.example/triage:1.3"}]}), None)


def test_an_older_pod_can_be_labelled_and_deleted_but_not_given_a_new_image(cluster):
    cluster.kubectl("label", "--namespace=governed", "pod/older", "retired=yes")
    changed = cluster.try_kubectl("set", "image", "--namespace=governed", "pod/older", "plain=registry.example/new")
    assert_verdict(changed, "plain must have the command")
    cluster.kubectl("delete", "--namespace=governed", "pod/older")


def test_the_expressions_pass_the_type_checker(cluster):
    def status():
        return cluster.get("admission", "validatingadmissionpolicy", "althing.admission").get("status")

    assert wait_until(status).get("typeChecking", {}) == {}
