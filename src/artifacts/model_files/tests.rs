use serde_json::json;

use super::mismatch::{ApprovedFiles, Mismatch};
use super::*;
use crate::rules::action::{Action, GrantTerms};
use crate::testing::actions;

fn folder(files: &[(&str, &str)]) -> ModelFiles {
    let pairs = files
        .iter()
        .map(|(name, content)| ((*name).to_owned(), Digest::of(content.as_bytes())));
    let files = FileList(pairs.collect());
    ModelFiles::new(files.digest(), ModelContents::Folder { files })
}

fn layout(model: &ModelFiles) -> String {
    match &model.contents {
        ModelContents::Folder { files } => files.layout(),
        other => panic!("{other:?}"),
    }
}

fn stated(values: &[&str], lists: Value) -> ProposedFiles {
    let mut terms = GrantTerms::unlimited(actions::model("triage"));
    for value in values {
        terms.scope.allow(ARTIFACT, value).unwrap();
    }
    let parameters = Map::from_iter([(PARAMETER.to_owned(), lists)]);
    ProposedFiles::stated(&Action::AuthorizeModel(terms), &parameters)
}

#[test]
fn a_list_counts_only_if_it_reproduces_the_digest_and_the_layout() {
    let real = folder(&[("a.py", "code"), ("b.bin", "weights")]);
    let (digest, layout) = (real.digest.to_string(), layout(&real));
    let claiming =
        |files: &[(&str, &str)]| json!([ModelFiles::new(real.digest, folder(files).contents)]);
    let single = json!([{"digest": digest, "kind": "file", "sha256": digest}]);

    for (case, lists, is_wrong) in [
        ("a file left out", claiming(&[("b.bin", "weights")]), true),
        (
            "other contents",
            claiming(&[("a.py", "harmless"), ("b.bin", "weights")]),
            true,
        ),
        (
            "other names",
            claiming(&[("a.txt", "code"), ("b.bin", "weights")]),
            true,
        ),
        ("no files", claiming(&[]), true),
        ("another model", json!([folder(&[("c", "other")])]), true),
        ("a single file", single, true),
        ("no array", json!("a.py"), true),
        ("no entry", json!([7]), true),
        (
            "a later kind",
            json!([{"digest": digest, "kind": "archive"}]),
            false,
        ),
    ] {
        let proposed = stated(&[&digest, &layout], lists);
        let unlisted = ModelFiles::new(real.digest, ModelContents::UnlistedFolder);
        assert_eq!(proposed.files, [unlisted], "{case}");
        assert_eq!(proposed.has_wrong_list, is_wrong, "{case}");
    }

    let proposed = stated(&[&digest, &layout], json!([real]));
    assert!(!proposed.has_wrong_list);
    assert_eq!(proposed.files, std::slice::from_ref(&real));

    // Without a layout, nothing signed covers the names.
    let proposed = stated(&[&digest], json!([real]));
    assert!(proposed.has_wrong_list);
    assert_eq!(proposed.files[0].contents, ModelContents::Unknown);
}

#[test]
fn a_plain_sha_256_cannot_pass_for_the_digest_of_its_file() {
    let sha256 = Digest::of(b"weights");
    for (digest, is_wrong) in [(sha256, true), (Digest::of(sha256.as_bytes()), false)] {
        let entry = json!([{"digest": digest, "kind": "file", "sha256": sha256}]);
        let proposed = stated(&[&digest.to_string()], entry);
        assert_eq!(proposed.has_wrong_list, is_wrong);
    }
}

#[test]
fn the_limit_is_for_all_lists_of_a_proposal_together() {
    let name = "n".repeat(MAX_LIST_BYTES / 2);
    let first = folder(&[(&name, "one")]);
    let mut parameters = Map::new();

    assert!(first.add_to_parameters(&mut parameters));
    assert!(first.add_to_parameters(&mut parameters));
    assert!(!folder(&[(&name, "two")]).add_to_parameters(&mut parameters));
    assert_eq!(parameters[PARAMETER], json!([first]));
}

#[test]
fn a_small_part_of_one_version_is_compared_with_that_version() {
    let small = folder(&[("config", "same"), ("weights", "1")]);
    let large = folder(&[("config", "same"), ("weights", "2"), ("x", ""), ("y", "")]);
    let grant = "00000000-0000-8000-8000-000000000001".parse().unwrap();
    let approved = [small, large.clone()].map(|files| ApprovedFiles { grant, files });

    let found = folder(&[("config", "same"), ("weights", "2")]);
    let Some(Mismatch::Differs(differences)) = Mismatch::of(&found, &approved) else {
        panic!("no differences");
    };
    assert_eq!(differences.digest, large.digest);
    assert_eq!(differences.missing, ["x", "y"]);
    assert!(differences.changed.is_empty());
}
