"""The release under test, processes, and members' own machines."""

import json
import os
import subprocess
import time
from contextlib import contextmanager
from pathlib import Path

import tomllib

ROOT = Path(__file__).parents[2]
VERSION = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
RELEASE = Path(os.environ["ALTHING_RELEASE"]).resolve()
DEBIAN_ROOT = Path(os.environ["DEBIAN_ROOT"])


def released(pattern):
    (path,) = RELEASE.glob(pattern)
    return path


def attempt(*command, **options):
    return subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=600, **options)


def output(result):
    assert result.returncode == 0, f"{result.args}\n{result.stdout}\n{result.stderr}"
    return result.stdout


def run(*command, **options):
    return output(attempt(*command, **options))


def wait_until(condition):
    deadline = time.monotonic() + 180
    while not (value := condition()):
        assert time.monotonic() < deadline
        time.sleep(0.3)
    return value


@contextmanager
def background(*command, **options):
    with subprocess.Popen(list(map(str, command)), stdin=subprocess.DEVNULL, **options) as process:
        try:
            yield process
        finally:
            process.kill()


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


class Member:
    """A member's machine outside any container."""

    def __init__(self, program, directory, name, ca):
        self.program = program
        self.directory = directory / name
        self.env = {f"ALTHING_{place.upper()}": str(self.directory / place) for place in ("ledger", "keys", "state")}
        self.env["SSL_CERT_FILE"] = str(ca)
        self.run("key", "new", name)
        self.public_key = self.directory / "keys" / f"{name}.pub.json"

    def run(self, *arguments):
        return json.loads(run(self.program, "--no-input", "--json", *arguments, env=self.env))

    def propose(self, *proposal):
        return self.run("propose", *proposal, "--title", "Test", "--approve")["proposal_id"]

    @contextmanager
    def serving(self, *options):
        command = [self.program, "serve", "--json", "--log", "error", *options]
        with background(*command, env=self.env, stdout=subprocess.PIPE) as server:
            assert server.stdout.readline(), "the server has ended"
            yield
