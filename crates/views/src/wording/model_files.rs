//! Describes a proposal's model files, the warnings about them, and how a denied folder differs from the approved one.
//!
//! File names are the proposer's text. As with all wording, the caller escapes these sentences.

use serde_json::{Map, Value};

use super::names::Names;
use super::words::shortened;
use crate::text::plural;
use althing::artifacts::model_files::{FileList, ModelContents, ModelFiles};
use althing::internal::artifacts::{Differences, Mismatch, ProposedFiles};
use althing::rules::state::ProposalState;
use althing::{Action, Digest};

/// How many files are named before the rest are only counted.
pub(crate) const SHOWN_FILES: usize = 10;

/// The most characters of a file name to show. A path can be thousands of characters long.
pub(crate) const NAME_CHARS: usize = 160;

pub(crate) const WRONG_LIST: &str = "The file list in this proposal does not match the digest that it would approve, \
    so the list is not shown. Ask the proposer for the files, and have their digest checked.";

const COMPARE_BY_HAND: &str =
    "`althing artifact FOLDER --json` lists each file's SHA-256, to compare with an approved copy";

pub(super) fn bare_digest(names: &Names<'_>, digest: Digest) -> String {
    let advice = if names.is_for_board() {
        "Ask the proposer to check it."
    } else {
        "Check it with `althing artifact PATH`, or propose with --artifact PATH."
    };
    format!(
        "Nothing shows how the digest {} was made. If it is a file's plain SHA-256, as from sha256sum or a download \
         page, Althing will never match it. {advice}",
        digest.short()
    )
}

/// The warnings about a proposal's files.
pub(super) fn doubts(
    names: &Names<'_>,
    action: &Action,
    parameters: &Map<String, Value>,
) -> Vec<String> {
    let proposed = ProposedFiles::of(names.state(), action, parameters);
    let mut sentences = Vec::new();
    if proposed.has_wrong_list {
        sentences.push(WRONG_LIST.to_owned());
    }
    sentences.extend(
        proposed
            .bare_digests
            .iter()
            .map(|digest| bare_digest(names, *digest)),
    );
    sentences
}

/// What a single file's digest leaves out. An ONNX graph, for example, can be the same for any weights.
pub(crate) fn single_file(digest: &str) -> String {
    format!(
        "{digest} is a single file. Other files that the model loads, such as separate weights, are not covered \
         unless the whole folder is proposed."
    )
}

/// The heading above a folder's file list, or what there is to say in place of a list.
pub(crate) fn heading(model: &ModelFiles) -> Option<String> {
    let digest = model.digest.short();
    match &model.contents {
        ModelContents::Folder { files } => Some(format!(
            "The folder {digest} has {}",
            plural(files.iter().len(), "file")
        )),
        ModelContents::UnlistedFolder => {
            Some(format!("The files of the folder {digest} are not listed."))
        }
        ModelContents::File { .. } => Some(single_file(&digest)),
        _ => None,
    }
}

/// The first names of a folder, on one line.
pub(crate) fn first_names(files: &FileList) -> String {
    names(files.iter().map(|(name, _)| name))
}

/// Lists the first file names. Each is quoted, so that it can't be mistaken for several names or for part of the
/// sentence.
fn names<'a>(all: impl ExactSizeIterator<Item = &'a str>) -> String {
    let more = all.len().saturating_sub(SHOWN_FILES);
    let quoted = all.take(SHOWN_FILES).map(|name| {
        let name = shortened(name, NAME_CHARS).replace('"', "\\\"");
        format!("\"{name}\"")
    });
    let shown = Vec::from_iter(quoted).join(", ");
    match more {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}

/// What a proposed folder changes, if it follows one whose files are listed.
pub fn changes(
    names: &Names<'_>,
    action: &Action,
    vote: Option<&ProposalState>,
    model: &ModelFiles,
) -> Option<String> {
    let state = names.state();
    let found = Differences::from_previous(state, action, vote, model)?;
    let new = model.digest.short();
    let old = found.digest.short();
    let name = match state.grants.get(found.grant) {
        Some(grant) if names.is_for_people() => names.label(&grant.terms).name_in_brackets(),
        _ => format!(" (grant {})", found.grant.short()),
    };
    Some(match lists(&found, "removed").as_str() {
        "" => format!("Folder {new} has the same files as before."),
        lists => format!("Compared with {old}{name}; {lists}."),
    })
}

/// The hint for a denial of these files.
pub fn mismatch(mismatch: &Mismatch) -> String {
    match mismatch {
        Mismatch::Differs(found) => differences(found),
        Mismatch::ExpectedFolder => {
            "this is a single file, but the group approved a folder; give --artifact the folder"
                .to_owned()
        }
        Mismatch::ExpectedFile => {
            "this is a folder, but the group approved a single file; give --artifact that file"
                .to_owned()
        }
        _ => format!(
            "the ledger does not list the approved files, so it is not known which ones differ; {COMPARE_BY_HAND}"
        ),
    }
}

/// The hint for a denied folder, if the server did not return the approved files.
pub fn not_told() -> String {
    format!(
        "the server did not say which files are approved, so it is not known which ones differ; {COMPARE_BY_HAND}"
    )
}

fn differences(found: &Differences) -> String {
    let comparison = format!(
        "compared with the approved folder {} (grant {}); {}",
        found.digest.short(),
        found.grant.short(),
        changed_files(found)
    );
    Vec::from_iter([comparison].into_iter().chain(remarks(found))).join(". ")
}

/// Lists the files that differ: `missing: "README.md"; changed: "config.json"`.
pub fn changed_files(found: &Differences) -> String {
    lists(found, "missing")
}

/// Lists the missing, added and changed files. `absent` is the label for the missing files, which only the approved
/// folder has.
fn lists(found: &Differences, absent: &str) -> String {
    let mut lists = Vec::new();
    for (label, files) in [
        (absent, &found.missing),
        ("added", &found.added),
        ("changed", &found.changed),
    ] {
        if !files.is_empty() {
            lists.push(format!(
                "{label}: {}",
                names(files.iter().map(String::as_str))
            ));
        }
    }
    lists.join("; ")
}

/// What else someone with a denied folder should know, as sentences without their full stops.
pub fn remarks(found: &Differences) -> Vec<String> {
    let mut remarks = Vec::new();
    if found.added.is_empty() && found.changed.is_empty() {
        remarks
            .push("A part of a folder is not approved, so fetch the missing files too".to_owned());
    }
    if !found.not_compared.is_empty() {
        let digests = Vec::from_iter(found.not_compared.iter().map(Digest::short));
        remarks.push(format!(
            "The group also approved {} without a file list, and this may be a copy of that instead",
            digests.join(" and ")
        ));
    }
    remarks
}
