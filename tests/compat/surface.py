"""Lists what scripts and clients can depend on, one fact per line, and keeps a snapshot of that."""

import json
import re
import subprocess
import sys
from collections.abc import Iterable
from pathlib import Path

import tomllib

GOLDEN = Path(__file__).resolve().parents[1] / "golden"
PROGRAM = GOLDEN / "surface.txt"
CLUSTER = GOLDEN / "cluster-surface.txt"


def read(snapshot: Path) -> list[str]:
    return snapshot.read_text().splitlines()


def add(snapshot: Path, facts: Iterable[str]) -> None:
    new = sorted(set(facts) - set(read(snapshot)))
    with snapshot.open("a") as file:
        file.writelines(f"{line}\n" for line in new)


def of(program, source, transcript):
    facts = {*commands(program), *error_codes(source), *answers(transcript), *python_api(source), *features(source)}
    return facts | passkey_salts(source)


def passkey_salts(source: Path) -> set[str]:
    """A member's voting key is derived from this input, so it is stored data although no file holds it."""
    scripts = "".join(path.read_text() for path in source.glob("crates/views/src/pages/assets/*.js"))
    # The server supplies `salt`. test_local_files.py checks that it is the id of a released ledger.
    salts = re.findall(r"`(althing/passkey/[^`]*)`", scripts)
    return {"passkey salt " + salt.replace("${salt}", "${ledger}") for salt in salts}


def features(source):
    for path in [source / "Cargo.toml", *source.glob("crates/*/Cargo.toml")]:
        manifest = tomllib.loads(path.read_text())
        yield from (f"feature {manifest['package']['name']}/{name}" for name in manifest.get("features", {}))


def commands(program, path=()):
    text = subprocess.check_output([program, *path, "--help" if path else "help"], env={}, text=True)
    name = " ".join(["command", *path])
    yield name
    if not path:
        yield from (f"exit {code}" for code in re.findall(r"^ +(\d+)  ", text.partition("Exit codes:")[2], re.M))
    if path:
        # A command's help has examples first, and notes last.
        text = "".join(re.findall(r"^(?:Commands|Arguments|Options):\n(?:(?: .*)?\n)*", text, re.M))
    else:
        text = text.partition("Examples:")[0]
    flags = re.split(r"^  (?:(-\w), |    )(--[\w-]+)( <)?", text, flags=re.M)[1:]
    for short, flag, takes_value, description in zip(*[iter(flags)] * 4, strict=True):
        if flag == "--help":
            continue
        yield f"{name} {flag}{' VALUE' if takes_value else ''}"
        if short:
            yield f"{name} {flag} short {short}"
        yield from (f"{name} {flag} env {env}" for env in re.findall(r"\[env:\s+(\w+)", description))
        values = re.findall(r"^ +- ([\w-]+)", description, re.M)
        for listed in re.findall(r"\[possible\s+values:([^]]*)", description):
            values += listed.replace(",", " ").split()
        yield from (f"{name} {flag}={value}" for value in values)
    for command in re.findall(r"^  ([a-z][\w-]*)  ", text, re.M) + re.findall(r"\[alias:\s+(\w[\w-]*)]", text):
        if command == "cluster":  # A program of its own, with its own snapshot.
            yield "command cluster"
        elif command != "help":
            yield from commands(program, (*path, command))


def error_codes(source):
    return (f"error {match[1]}" for _, match in code_literals(source))


def code_literals(source):
    """Most codes take a rare fault to provoke, so they are read from the string literals of non-test code."""
    no_code = re.compile(
        r"^(althing|cgroup|outages|votes|transport)\.|^artifact\.(layout|with-cache)$|-$"
        r"|(?<!^record)\.(jsonl?|md|lock|txt|toml|pem|html|css|js|svg|csv|sock|tmp|sig|example|py|log)$"
    )
    skipped = re.compile(r"test|presets|artifact_scope|crates/(bench|fuzz|model)|/codes\.rs")
    paths = sorted(source.glob("src/**/*.rs")) + sorted(source.glob("crates/*/src/**/*.rs"))
    definitions = "".join(path.read_text() for path in paths if path.name == "codes.rs")
    named = dict(re.findall(r'const (\w+): &str = (".*");', definitions))

    for path in paths:
        if not skipped.search(str(path.relative_to(source))):
            text = re.split(r"^mod tests \{", path.read_text(), flags=re.M)[0]
            # A named code counts where it is used, not where it is defined.
            text = re.sub(r"\bcodes::([A-Z_]+)", lambda constant: named[constant[1]], text)
            for match in re.finditer(r'"([a-z][a-z-]+\.[a-z][a-z0-9-]+)"', re.sub(r"(?m)^\s*//.*", "", text)):
                if not no_code.search(match[1]):
                    yield path, match


def answers(transcript):
    for question, answer in transcript:
        if question == "/openapi.json":
            yield from routes(answer)
        elif question == "/metrics":
            yield from (f"metric {line}" for line in re.findall(r"^# TYPE (.*)", answer, re.M))
            for name, labels in re.findall(r"^(\w+)\{(.*)\}", answer, re.M):
                yield from (f"metric {name} label {label}" for label in re.findall(r'(\w+)="', labels))
        elif question.partition("?")[0].endswith(".csv"):
            columns = answer.splitlines()[0].lstrip("\ufeff").split(",")
            yield from (f"column {question} {index} {name}" for index, name in enumerate(columns))
        elif not isinstance(answer, str):
            origin = re.match(r"/v1/[\w-]+|\S+", question)[0]
            schema = answer.get("schema", "-") if isinstance(answer, dict) else "-"
            yield from fields(f"json {origin} {schema} ", answer)


def fields(path, value):
    if isinstance(value, dict):
        for key, inner in value.items():
            yield from fields(f"{path}.{'*' if re.search('[0-9a-f]{8}', key) else key}", inner)
    elif isinstance(value, list):
        for inner in value:
            yield from fields(f"{path}[]", inner)
    # An empty value only promises that the field exists; see `missing`.
    if value in (None, [], {}):
        yield path
    elif kind := {str: "string", bool: "boolean", int: "number", float: "number"}.get(type(value)):
        yield f"{path} {kind}"


def missing(released, current):
    """Returns the released facts that no longer hold."""
    parents = {
        line[: separator.start()]
        for line in current
        if line.startswith("json")
        for separator in re.finditer(r"[ .\[]", line)
    }
    return sorted(set(released) - current - parents)


def routes(description):
    for path, methods in description["paths"].items():
        for method, operation in methods.items():
            route = f"route {method.upper()} {path}"
            yield f"{route} operation {operation['operationId']}"
            for parameter in operation["parameters"]:
                yield f"{route} parameter {parameter['name']}"
                if not parameter["required"]:
                    yield f"{route} parameter {parameter['name']} optional"
            for media_type in operation.get("requestBody", {}).get("content", {}):
                yield f"{route} accepts {media_type}"
            for status, response in operation["responses"].items():
                yield from (f"{route} returns {status} {media_type}" for media_type in response.get("content", {}))


def python_api(source):
    command = [sys.executable, "-B", Path(__file__).with_name("signatures.py")]
    return json.loads(subprocess.check_output(command, env={"PYTHONPATH": str(source / "crates/python")}))
