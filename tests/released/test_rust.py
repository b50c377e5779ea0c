"""The released Rust programs. They are linked against what `cargo build` has built, so no dependency is built twice."""

import json
import re
from pathlib import Path

import pytest
from freeze import BLOCK, PROGRAMS, ROOT, RUST
from support.processes import run

DEPENDENCIES = {
    "althing",
    "althing_hosting",
    "althing_simulator",
    "althing_views",
    "proptest",
    "serde",
    "serde_json",
    "tempfile",
    "tokio",
}

# Rustup would not find its toolchain from a program's own home directory.
TOOLS = Path(run("rustc", "--print", "sysroot", cwd=ROOT).strip()) / "bin"

# What each example prints. One that needs a running server has None, and is only compiled.
EXAMPLES = {
    "crates/hosting/examples/follow.rs": None,
    "crates/hosting/examples/nodes/main.rs": r"cy +6 +10 +ada bo cy dee +revoked",
    "crates/hosting/examples/predictions.rs": "record 2 is refused",
    "crates/simulator/examples/liar.rs": "bank was caught",
    "examples/embedding/examples/found.rs": "triage: granted",
    "examples/embedding/examples/in_tokio.rs": "triage may run: true",
    "examples/embedding/examples/own_store.rs": "replayed 6 entries",
    "examples/governance.rs": "byzantine_detected",
    "examples/projection.rs": "triage: 1 granted, 1 revoked",
    "examples/property_test.rs": "set bob's name to erin",
}


def files_with(text):
    paths = [path for path in PROGRAMS.rglob("*.rs") if text in path.read_text()]
    return sorted(str(path.relative_to(PROGRAMS)) for path in paths)


def rust_blocks(page):
    return [block for block in BLOCK.finditer((PROGRAMS / page).read_text()) if block["info"] in RUST]


def rust_pages():
    return sorted(str(path.relative_to(PROGRAMS)) for path in PROGRAMS.rglob("*.md") if rust_blocks(path))


@pytest.fixture(scope="session")
def options(tmp_path_factory):
    """The compiler's options for a program that depends on Althing, and on the library of the example `embedding`."""
    libraries = {}
    for line in run("cargo", "build", "--locked", "--message-format=json-render-diagnostics", cwd=ROOT).splitlines():
        message = json.loads(line)
        if message["reason"] == "compiler-artifact" and message["target"]["kind"] == ["lib"]:
            libraries[message["target"]["name"]] = Path(message["filenames"][0])

    options = ["--edition=2024", f"-Ldependency={libraries['tempfile'].parent}"]
    options += [f"--extern={name}={libraries[name]}" for name in DEPENDENCIES]

    embedding = tmp_path_factory.mktemp("embedding") / "libembedding.rlib"
    source = PROGRAMS / "examples/embedding/src/lib.rs"
    run(TOOLS / "rustc", *options, "--crate-type=lib", "--crate-name=embedding", source, "-o", embedding)
    return [*options, f"--extern=embedding={embedding}"]


@pytest.mark.parametrize("page", rust_pages())
def test_the_blocks_of_a_page_pass_as_doctests(page, options, home):
    printed = run(TOOLS / "rustdoc", "--test", *options, PROGRAMS / page)
    assert printed.count(" ... ok\n") == len(rust_blocks(page)), printed


def test_every_example_is_listed():
    assert files_with("fn main(") == sorted(EXAMPLES)


@pytest.mark.parametrize("example", EXAMPLES)
def test_an_example_prints_its_result(example, options, home):
    run(TOOLS / "rustc", *options, PROGRAMS / example, "-o", home / "example")
    expected = EXAMPLES[example]
    if expected is not None:
        assert re.search(expected, run(home / "example"))


@pytest.mark.parametrize("example", files_with("#[test]"))
def test_the_tests_in_an_example_pass(example, options, home):
    run(TOOLS / "rustc", "--test", *options, PROGRAMS / example, "-o", home / "tests")
    assert "test result: ok" in run(home / "tests")
