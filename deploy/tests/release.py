"""The release under test, certificates, and members' own machines."""

import os
import subprocess
from contextlib import contextmanager
from pathlib import Path

import tomllib
from support.processes import run
from support.program import ROOT, Runner, places

VERSION = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
RELEASE = Path(os.environ["ALTHING_RELEASE"]).resolve()
DEBIAN_ROOT = Path(os.environ["DEBIAN_ROOT"])


def released(pattern):
    (path,) = RELEASE.glob(pattern)
    return path


class Certificate:
    """A private CA, and a server's certificate for some names and for 127.0.0.1."""

    def __init__(self, directory, *names):
        self.ca = directory / "ca.crt"
        self.chain = directory / "tls.crt"
        self.key = directory / "tls.key"
        request = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc"]
        run(*request, "-subj", "/CN=Test CA", "-keyout", directory / "ca.key", "-out", self.ca)
        alternatives = ",".join(["IP:127.0.0.1", *(f"DNS:{name}" for name in names)])
        extensions = ["-addext", f"subjectAltName={alternatives}", "-addext", "basicConstraints=CA:FALSE"]
        issuer = ["-CA", self.ca, "-CAkey", directory / "ca.key"]
        run(*request, "-subj", "/CN=server", *issuer, *extensions, "-keyout", self.key, "-out", self.chain)


class Member(Runner):
    """A member's machine outside any container."""

    def __init__(self, program, directory, name, ca):
        self.directory = directory / name
        super().__init__(program, places(self.directory) | {"SSL_CERT_FILE": str(ca)})
        self.run("key", "new", name)
        self.public_key = self.directory / "keys" / f"{name}.pub.json"

    def propose(self, *proposal):
        proposed = self.run("propose", *proposal, "--title", "Test", "--approve")
        # Approving a revoked grant again takes a vote.
        if not proposed.get("decision"):
            self.run("vote", proposed["proposal_id"], "approve")
        return proposed["proposal_id"]

    @contextmanager
    def serving(self, *options):
        with self.background("serve", "--json", "--log", "error", *options, stdout=subprocess.PIPE) as server:
            assert server.stdout.readline(), "the server has ended"
            yield
