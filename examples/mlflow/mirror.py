"""Tags each version of a registered MLflow model with Althing's answer for that version's files.

    python3 mirror.py MODEL [OPTIONS OF althing check]

The tags are for people who browse the registry. Nothing may rely on them, because any writer can change them.
"""

import argparse
import json
import subprocess
import sys
import tempfile
from datetime import datetime, timezone

import mlflow

# Any other exit code of `althing check` means that there is no answer.
OUTCOMES = {0: "allowed", 3: "denied"}


def check(model: str, version: str, options: list[str]) -> dict[str, str]:
    """Returns the tags for one version. It is downloaded, because the group approves files and not version numbers."""
    with tempfile.TemporaryDirectory() as directory:
        files = mlflow.artifacts.download_artifacts(f"models:/{model}/{version}", dst_path=directory)
        command = ["althing", "check", "--json", "--artifact", files, *options, "--", model]
        result = subprocess.run(command, stdout=subprocess.PIPE, check=False)

    answer = json.loads(result.stdout)
    return {
        "althing.outcome": OUTCOMES.get(result.returncode, "unavailable"),
        "althing.reason": answer["error"]["code"] if "error" in answer else answer["reason"],
        "althing.checked_at": datetime.now(timezone.utc).strftime("%Y-%m-%dT%H:%M:%SZ"),
    }


def mirror(model: str, options: list[str]) -> None:
    client = mlflow.MlflowClient()
    # The name is compared here, so that quotes in it can't change a search filter.
    versions = [found.version for found in mlflow.search_model_versions() if found.name == model]
    if not versions:
        sys.exit(f"{mlflow.get_registry_uri()} has no version of {model}: check the name and MLFLOW_TRACKING_URI")

    for version in versions:
        for key, value in check(model, version, options).items():
            client.set_model_version_tag(model, version, key, value)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description="Tag each version of an MLflow model with Althing's answer.")
    parser.add_argument("model", help="the model's name, which is the same in MLflow and in Althing")
    parser.add_argument("options", nargs=argparse.REMAINDER, help="passed on to `althing check`")
    arguments = parser.parse_args()
    mirror(arguments.model, arguments.options)
