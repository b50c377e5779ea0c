//! What voters can know about the files that a proposal would allow.

use serde::{Deserialize as _, Serialize};
use serde_json::{Map, Value};

use super::{ModelContents, ModelFiles};
use crate::rules::State;
use crate::rules::action::{Action, GrantTerms};
use crate::values::artifact_scope::{ARTIFACT, MODEL_FILES, has_layout};
use crate::values::digest::Digest;
use crate::values::id::Subject;
use crate::values::scope::Scope;

/// The model files of a proposal, and the doubts about them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct ProposedFiles {
    /// The files behind each digest in its scope. Only proven lists are here.
    #[serde(rename = "model_files")]
    pub files: Vec<ModelFiles>,
    /// True if it carries a list that does not reproduce its scope.
    #[serde(rename = "has_wrong_file_list")]
    pub has_wrong_list: bool,
    /// The digests that it adds, and that may be a file's plain SHA-256. A check by path would never match those.
    pub bare_digests: Vec<Digest>,
}

impl ProposedFiles {
    /// Reads a proposal, and the lists of its subject's other proposals.
    #[must_use]
    pub fn of(state: &State, action: &Action, parameters: &Map<String, Value>) -> Self {
        let Some((_, terms)) = action.grants() else {
            return Self::default();
        };
        let mut proposed = Self::stated(action, parameters);
        complete(&mut proposed.files, state, &terms.subject, &terms.scope);

        let unknown = proposed
            .files
            .iter()
            .filter(|files| files.contents == ModelContents::Unknown);
        proposed.bare_digests = unknown
            .map(|files| files.digest)
            .filter(|digest| !is_inherited(state, action, terms, *digest))
            .collect();
        proposed
    }

    /// Reads only the proposal itself, which can't tell [`bare_digests`](Self::bare_digests).
    #[must_use]
    pub fn stated(action: &Action, parameters: &Map<String, Value>) -> Self {
        let Some((_, terms)) = action.grants() else {
            return Self::default();
        };
        let mut proposed = Self {
            files: unlisted(&terms.scope),
            has_wrong_list: parameters
                .get(MODEL_FILES)
                .is_some_and(|value| !value.is_array()),
            bare_digests: Vec::new(),
        };

        for entry in entries(parameters) {
            match ModelFiles::deserialize(entry) {
                Ok(files) if files.is_proven_by(&terms.scope) => add(&mut proposed.files, files),
                // It claims nothing, or is of a kind that a later release has added.
                Ok(files) if !is_listed(&files) => {}
                _ => proposed.has_wrong_list = true,
            }
        }
        proposed
    }
}

/// The files behind each digest in the scope of one of a subject's grants.
pub(super) fn of_scope(state: &State, subject: &Subject, scope: &Scope) -> Vec<ModelFiles> {
    let mut files = unlisted(scope);
    complete(&mut files, state, subject, scope);
    files
}

/// What the scope alone says.
fn unlisted(scope: &Scope) -> Vec<ModelFiles> {
    let allowed = scope.values_of(ARTIFACT);
    let describe = |value: &&str| {
        let digest = value.parse().ok()?;
        let contents = if has_layout(&allowed, value) {
            ModelContents::UnlistedFolder
        } else {
            ModelContents::Unknown
        };
        Some(ModelFiles::new(digest, contents))
    };
    allowed.iter().filter_map(describe).collect()
}

/// Fills the gaps in `known` from the subject's proposals.
fn complete(known: &mut Vec<ModelFiles>, state: &State, subject: &Subject, scope: &Scope) {
    if known.iter().all(is_listed) {
        return;
    }
    for vote in state.proposals.with_model_files(subject.as_str()) {
        for entry in entries(&vote.content.parameters) {
            // Most lists are of other versions, and need not be parsed.
            let digest = Digest::deserialize(&entry["digest"]).ok();
            let Some(index) = known.iter().position(|files| Some(files.digest) == digest) else {
                continue;
            };
            let Ok(files) = ModelFiles::deserialize(entry) else {
                continue;
            };

            if files.is_proven_by(scope) {
                add(known, files);
            } else if known[index].contents == ModelContents::Unknown && files.reproduces_digest() {
                // The digest is a folder's, but this scope does not vouch for the names.
                known[index].contents = ModelContents::UnlistedFolder;
            }
        }
        if known.iter().all(is_listed) {
            return;
        }
    }
}

/// Adds proven files. One digest can have several lists, which differ in their names.
fn add(known: &mut Vec<ModelFiles>, files: ModelFiles) {
    if known.contains(&files) {
        return;
    }
    let mut gaps = known.iter_mut().filter(|other| !is_listed(other));
    match gaps.find(|gap| gap.digest == files.digest) {
        Some(gap) => *gap = files,
        None => known.push(files),
    }
}

const fn is_listed(files: &ModelFiles) -> bool {
    matches!(
        files.contents,
        ModelContents::Folder { .. } | ModelContents::File { .. }
    )
}

fn entries(parameters: &Map<String, Value>) -> &[Value] {
    let entries = parameters.get(MODEL_FILES).and_then(Value::as_array);
    entries.map_or(&[], Vec::as_slice)
}

/// Returns whether a renewal or a delegation merely repeats a digest that the group has approved.
fn is_inherited(state: &State, action: &Action, terms: &GrantTerms, digest: Digest) -> bool {
    let mut sources = Vec::from_iter(&terms.replaces);
    if let Action::Delegation { parent, .. } = action {
        sources.push(parent);
    }
    let digest = digest.to_string();
    let mut grants = sources.into_iter().filter_map(|id| state.grants.get(*id));
    grants.any(|grant| grant.terms.scope.artifact_digests().contains(&*digest))
}
