"""Writes the release's SBOM in CycloneDX, and the licence texts of what it lists.

    inventory.py VERSION SBOM_FILE LICENCES_FILE

A lock file also lists what only tests and other platforms need, so this asks Cargo what each program is built from.
"""

import json
import re
import subprocess
import sys
from collections import defaultdict
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import quote

PROGRAMS = {
    "althing": ["--manifest-path", "crates/cli/Cargo.toml", "--features", "postgres"],
    "althing-cluster": ["--manifest-path", "crates/cluster/Cargo.toml"],
}
LICENCE_FILE = re.compile(r"(licen[cs]e|copying|copyright|notice|unlicense)(?!.*\.(rs|py|sh|toml)$)", re.IGNORECASE)


@dataclass(frozen=True)
class Component:
    name: str
    version: str
    purl: str
    licence: str | None
    texts: tuple[Path, ...]


def output(*command: str) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


def crates(selection: list[str]) -> list[Component]:
    """The crates that are linked into a program."""
    host = output("rustc", "--print", "host-tuple")
    metadata = output("cargo", "metadata", "--locked", "--format-version=1", "--filter-platform", host, *selection)
    packages = {(package["name"], f"v{package['version']}"): package for package in json.loads(metadata)["packages"]}
    tree = output("cargo", "tree", "--locked", "--edges=normal,no-proc-macro", "--prefix=none", *selection)
    linked = {(line.split()[0], line.split()[1]) for line in tree.splitlines()}
    return [crate(packages[key]) for key in sorted(linked)]


def crate(package: dict[str, Any]) -> Component:
    name = package["name"]
    version = package["version"]
    texts = []
    if package["source"]:
        # Crates that bundle C code keep its licence in a subdirectory.
        files = Path(package["manifest_path"]).parent.rglob("*")
        texts = sorted(path for path in files if LICENCE_FILE.match(path.name) and path.is_file())
    # Older crates write "MIT/Apache-2.0", which is not an SPDX expression.
    licence = re.sub(r"\s*/\s*", " OR ", package["license"]) if package["license"] else None
    return Component(name, version, f"pkg:cargo/{name}@{quote(version)}", licence, tuple(texts))


def debian_package(name: str, licence: str, common_licence: str) -> Component:
    version = output("dpkg-query", "--show", "--showformat=${Version}", name)
    vendor = output("sh", "-c", ". /etc/os-release && echo $ID")
    texts = (Path("/usr/share/doc", name, "copyright"), Path("/usr/share/common-licenses", common_licence))
    return Component(name, version, f"pkg:deb/{vendor}/{name}@{quote(version)}", licence, texts)


def standard_library() -> Component:
    version = output("rustc", "--version").split()[1]
    return Component("rust-std", version, f"pkg:generic/rust-std@{version}", "MIT OR Apache-2.0", ())


def describe(component: Component) -> dict[str, Any]:
    return {
        "type": "library",
        "bom-ref": component.purl,
        "name": component.name,
        "version": component.version,
        "purl": component.purl,
        "licenses": [{"expression": component.licence}] if component.licence else [],
    }


def sbom(version: str, parts: dict[str, list[Component]], components: list[Component]) -> dict[str, Any]:
    applications = [{"type": "application", "bom-ref": name, "name": name, "version": version} for name in parts]
    dependencies = [{"ref": name, "dependsOn": [part.purl for part in used]} for name, used in parts.items()]
    return {
        "bomFormat": "CycloneDX",
        "specVersion": "1.5",
        "version": 1,
        "metadata": {"component": {"type": "application", "bom-ref": "release", "name": "althing", "version": version}},
        "components": applications + [describe(component) for component in components],
        "dependencies": [{"ref": "release", "dependsOn": list(parts)}, *dependencies],
    }


def licences(components: list[Component]) -> str:
    """A list of the components, and then each distinct text with those that it applies to."""
    users = defaultdict(set)
    for component in components:
        for path in component.texts:
            users[path.read_text(encoding="utf-8", errors="replace").strip()].add(component.name)
    sections = ["\n".join(f"{it.name} {it.version}: {it.licence or 'see its text'}" for it in components)]
    sections += [f"{', '.join(sorted(names))}:\n\n{text}" for text, names in users.items()]
    return f"\n\n{'=' * 80}\n\n".join(sections) + "\n"


def main(version: str, sbom_file: str, licences_file: str) -> None:
    runtime = [standard_library(), debian_package("libc6", "LGPL-2.1-or-later", "LGPL-2.1")]
    parts = {name: crates(selection) + runtime for name, selection in PROGRAMS.items()}
    parts["althing-image"] = [debian_package("ca-certificates", "MPL-2.0", "MPL-2.0")]
    components = sorted({part for used in parts.values() for part in used}, key=lambda part: part.purl)
    Path(sbom_file).write_text(json.dumps(sbom(version, parts, components), indent=2) + "\n", encoding="utf-8")
    Path(licences_file).write_text(licences(components), encoding="utf-8")


if __name__ == "__main__":
    main(*sys.argv[1:])
