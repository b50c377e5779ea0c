"""`artifact` names a model's files as a grant does."""

import pickle
from uuid import uuid4

import pytest

import althing_ledger as althing


@pytest.fixture
def folder(tmp_path):
    folder = tmp_path / "-model"
    folder.mkdir()
    (folder / "weights").write_text("1")
    return folder


def test_only_the_approved_files_run(ledger, folder, monkeypatch):
    name = f"urn:model:{uuid4().hex}"
    ledger.grant("authorize-model", name, "--artifact", str(folder))
    monkeypatch.chdir(folder.parent)

    def call(**context):
        try:
            return althing.audited(name, **context)(lambda: "it ran")()
        except althing.NotAllowed as denial:
            return str(denial)

    approved = althing.artifact("-model")
    assert call(artifact=approved) == call(artifact=lambda: approved) == call(artifact=f"{approved}") == "it ran"
    assert [record["judgement"]["reason"] for record in ledger.records("--subject", name)[:3]] == ["granted"] * 3
    assert call().endswith("pass artifact=althing.artifact(PATH).")
    assert call(artifact=approved[:8]).endswith("pass artifact=althing.artifact(PATH).")

    (folder / "weights").rename(folder / "renamed")
    sent_to_a_worker = pickle.loads(pickle.dumps(althing.artifact(folder)))
    assert call(artifact=sent_to_a_worker).endswith("under different names.")
    (folder / "renamed").write_text("2")
    assert call(artifact=althing.artifact(folder / "renamed")).endswith(f"needs files {approved[:8]}.")


def test_another_denial_has_no_hint_about_files(ledger):
    with pytest.raises(althing.NotAllowed) as denied:
        althing.audited("never-approved")(pytest.fail)("it ran")
    assert "artifact" not in str(denied.value)


def test_missing_files_are_an_error_that_names_them(folder):
    with pytest.raises(OSError, match="missing: No such file"):
        althing.artifact(folder / "missing")
