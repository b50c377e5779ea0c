"""The files of a model, as a grant names them."""

import json
import os
import subprocess
from collections.abc import Mapping

from ._keeper import error_message
from ._private import NotStarted, find_program

FILES_HINT = "To name the files, pass artifact=althing.artifact(PATH)."


class Artifact(str):
    """The digest of a model's files. That of a folder also carries the layout, which covers their names."""

    layout: str | None = None


def artifact(path: str | os.PathLike[str]) -> str:
    """Hashes a model's folder or only file, for `audited("triage", artifact=althing.artifact("models/triage"))`.

    Call it once, where you load the model. It runs `althing artifact`, and raises `OSError` if that fails.
    """
    try:
        command = [find_program(), "--json", "artifact", os.path.abspath(os.path.expanduser(path))]
    except NotStarted as error:
        raise OSError(str(error)) from error
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True)
    if done.returncode != 0:
        raise OSError(error_message(done.stdout + done.stderr))

    document = json.loads(done.stdout)
    digest = Artifact(document["sha256"])
    digest.layout = document.get("layout")
    return digest


def with_layout(context: dict[str, object]) -> dict[str, object]:
    digest = context.get("artifact")
    if isinstance(digest, Artifact) and digest.layout:
        return {"artifact.layout": digest.layout} | context
    return context


def has_hashed_files(context: Mapping[str, object]) -> bool:
    return isinstance(context.get("artifact"), Artifact)
