"""Tests of the release files. `.ci/deploy` builds those, and installs the tools."""

import socket

import control_plane
import pytest
from containers import Image
from node import Node
from release import DEBIAN_ROOT, Certificate, released
from support.ports import wait_for_port
from support.processes import background, run


def pytest_configure():
    if [name for _, name in socket.if_nameindex() if name.startswith(("eth", "en", "wl"))]:
        raise pytest.UsageError("run these tests through .ci/deploy, which gives them a network of their own")


@pytest.fixture(scope="session")
def image(tmp_path_factory):
    return Image.load(released("*.oci.tar"), tmp_path_factory.mktemp("image"))


@pytest.fixture(scope="session")
def program(image):
    return image.root / "usr/bin/althing"


# One for each file, because the chart's tests and the guide use the same namespaces.
@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with control_plane.start(tmp_path_factory.mktemp("cluster")) as started:
        yield started


@pytest.fixture(scope="session")
def dns():
    """Resolves the Service `althing` in the namespace `althing`, and nothing else."""
    alone = ["--keep-in-foreground", "--conf-file=/dev/null", "--pid-file=", "--no-resolv", "--no-hosts", "--local=/#/"]
    with background("dnsmasq", *alone, "--host-record=althing.althing.svc.cluster.local,127.0.0.1"):
        wait_for_port(53)
        yield


@pytest.fixture
def node(cluster, image, dns, tmp_path):
    root = tmp_path / "model"
    (root / "www").mkdir(parents=True)
    (root / "www/health").touch()
    run("tar", "-xf", DEBIAN_ROOT, "-C", root, "--wildcards", "--transform=s|.*/||", "*bin/busybox")
    (root / "model-server").write_text('#!/busybox sh\nexec /busybox httpd -f -h /www -p "$2"\n')
    (root / "model-server").chmod(0o755)
    images = {"registry.example/althing": image, "registry.example/triage": Image(root, {"Env": ["PATH=/"]})}
    return Node(tmp_path, cluster, images)


@pytest.fixture
def tls(tmp_path):
    return Certificate(tmp_path, "althing.althing.svc", "althing.host.svc")
