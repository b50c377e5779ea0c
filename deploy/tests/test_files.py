"""The checksums, the SBOM, the archive and the wheel."""

import json
import os
import sys

from cyclonedx.schema import SchemaVersion
from cyclonedx.validation.json import JsonStrictValidator
from release import RELEASE, VERSION, released
from support.processes import attempt, run
from support.program import ROOT


def test_the_checksums_cover_every_file():
    checked = run("sha256sum", "--check", "--strict", "SHA256SUMS", cwd=RELEASE).splitlines()
    assert sorted(checked) == sorted(f"{path.name}: OK" for path in RELEASE.iterdir() if path.name != "SHA256SUMS")
    assert len(checked) == 6


def test_the_sbom_lists_what_is_linked_and_not_what_tests_use():
    text = released("*.cdx.json").read_text()
    assert JsonStrictValidator(SchemaVersion.V1_5).validate_str(text) is None
    sbom = json.loads(text)
    names = {component["bom-ref"]: component["name"] for component in sbom["components"]}
    parts = {entry["ref"]: {names[ref] for ref in entry["dependsOn"]} for entry in sbom["dependencies"]}
    assert {"althing-postgres", "aws-lc-sys", "rustls", "libc6"} <= parts["althing"]
    assert "libp2p" in parts["althing-cluster"] - parts["althing"]
    assert not {"proptest", "scraper", "windows-sys", "serde_derive"} & set(names.values())


def test_the_archive_has_both_programs_and_the_licences(tmp_path):
    run("tar", "-xf", released("*-linux.tar.gz"), "--strip-components=1", "-C", tmp_path)
    for program in ("althing", "althing-cluster"):
        assert VERSION in run(tmp_path / program, "--version").split()
    licences = (tmp_path / "THIRD-PARTY-LICENSES").read_text()
    assert "GNU LESSER GENERAL PUBLIC LICENSE" in licences
    assert "aws-lc-sys:" in licences


def test_the_wheel_installs_the_package_and_the_command(tmp_path):
    run(sys.executable, "-m", "venv", "--without-pip", tmp_path)
    run(sys.executable, "-m", "pip", "--python", tmp_path / "bin/python", "install", "--no-index", released("*.whl"))
    run(tmp_path / "bin/python", "-I", "-c", "import althing_ledger; althing_ledger.audited('did:example:model')")
    # Only a build with PostgreSQL support parses the URL far enough to reject the option.
    verify = [tmp_path / "bin/althing", "--json", "verify", "--ledger", "postgres://localhost/none?sslmode=invalid"]
    assert '"code":"postgres.url"' in attempt(*verify, env={"HOME": str(tmp_path)}).stdout


def test_a_dynamic_program_is_refused_and_nothing_is_written(tmp_path):
    for program in ("althing", "althing-cluster"):
        (tmp_path / program).symlink_to("/bin/true")
    result = attempt(ROOT / "deploy/release", tmp_path / "out", env=os.environ | {"ALTHING_BINARIES": str(tmp_path)})
    assert result.returncode == 1
    assert "althing is not statically linked" in result.stderr
    assert not (tmp_path / "out").exists()
