"""A member whose voting keys only OpenSSL has."""

import os
import shutil
import subprocess

import pytest
from release import Member
from support.processes import attempt, background, run
from support.program import ROOT
from support.waiting import wait_until

MODEL = "urn:model:triage"
# The example signs μ. Most HSMs take the message instead.
SIGNS_THE_MESSAGE = """#!/bin/sh
cat >"$0.message"
openssl pkeyutl -sign -rawin -inkey "${0%/*}/$1.key" -in "$0.message" | base64
"""


@pytest.mark.parametrize(("signs", "algorithm"), [("mu", "ML-DSA-65"), ("mu", "ML-DSA-87"), ("message", "ML-DSA-44")])
def test_a_member_founds_votes_stops_and_rotates_with_an_external_signer(program, tmp_path, signs, algorithm):
    token = tmp_path / "token"
    token.mkdir()
    signer = token / "openssl-signer"
    shutil.copy(ROOT / "examples/signer/openssl-signer", signer)
    if signs == "message":
        signer.write_text(SIGNS_THE_MESSAGE)

    machine = Member(program, tmp_path, "lab", tmp_path / "no-ca")
    machine.env["PATH"] = os.environ["OPENSSL_WITH_ML_DSA"] + os.pathsep + os.environ["PATH"]
    for name in ("clinic", "clinic-2"):
        private, public = token / f"{name}.key", tmp_path / f"{name}.pem"
        run("openssl", "genpkey", "-algorithm", algorithm, "-out", private, env=machine.env)
        run("openssl", "pkey", "-in", private, "-pubout", "-out", public, env=machine.env)
        imported = machine.run("key", "import", name, public, "--signer", signer)
        assert (imported["algorithm"], imported["signer"]) == (algorithm, str(signer))
        assert not (machine.directory / f"keys/{name}.pem").exists()

    machine.run("init", "--name", "Hospitals", "--founder", "clinic", "--founder", "lab")
    proposal = machine.propose("authorize-model", MODEL, "--as", "lab")
    assert machine.run("vote", proposal, "approve", "--as", "clinic")["status"] == "passed"

    started = tmp_path / "started"
    model = [program, "run", MODEL, "--", "sh", "-c", 'touch "$0"; exec sleep 600', started]
    with background(*model, env=machine.env, stderr=subprocess.DEVNULL) as wrapper:
        wait_until(started.exists)
        attempt(program, "stop", MODEL, "--revoke", "--reason", "Unsafe", "--as", "lab", env=machine.env)
        assert wrapper.poll() is None

        # Another key's signature is refused, and the stop can be signed again.
        (token / "clinic.key").rename(token / "aside")
        shutil.copy(token / "clinic-2.key", token / "clinic.key")
        stop = ["stop", MODEL, "--revoke", "--reason", "Unsafe", "--as", "clinic"]
        refused = attempt(program, "--json", *stop, env=machine.env)
        assert refused.returncode == 1 and "key.signer" in refused.stdout + refused.stderr
        (token / "aside").replace(token / "clinic.key")
        machine.run(*stop)
        assert wrapper.wait(timeout=180) == 3

    machine.run("rotate-key", "clinic-2", "--as", "clinic")
    (token / "clinic.key").unlink()
    proposal = machine.propose("authorize-model", "urn:model:other", "--as", "clinic-2")
    assert machine.run("vote", proposal, "approve", "--as", "lab")["status"] == "passed"
    machine.run("verify")
