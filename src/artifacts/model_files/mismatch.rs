//! Why a model's files are not the approved ones.
//!
//! The ledger and the files are often on different machines. So one side finds the [`ApprovedFiles`], and the other
//! computes the [`Mismatch`].

use std::cmp::Reverse;
use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::{FileList, ModelContents, ModelFiles, proposed};
use crate::rules::State;
use crate::rules::action::{Action, GrantTerms};
use crate::rules::ended_grant::EndedGrant;
use crate::rules::kind::GrantKind;
use crate::rules::state::ProposalState;
use crate::values::artifact_scope::ARTIFACT;
use crate::values::digest::Digest;
use crate::values::id::{GrantId, Subject};
use crate::values::scope::Context;
use crate::values::time::Timestamp;

/// Limits the size of a server's answer.
const MAX_COMPARED: usize = 32;

/// Files that a grant allows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct ApprovedFiles {
    /// The grant.
    pub grant: GrantId,
    /// The files.
    #[serde(flatten)]
    pub files: ModelFiles,
}

impl ApprovedFiles {
    /// The files that a denied check could have named instead, newest first. Grants that fit the rest of the context
    /// hide the others, so that production is not compared with the files that are approved for testing.
    #[must_use]
    pub fn instead_of(
        state: &State,
        kind: GrantKind,
        subject: &Subject,
        context: &Context,
        at: Timestamp,
    ) -> Vec<Self> {
        let mut candidates = Vec::new();
        for id in state.grants.live(kind, subject, at).into_iter().rev() {
            let outside = state.grants.verdict(id, context, at).outside;
            if outside.iter().any(|key| key.as_str() == ARTIFACT) {
                candidates.push((id, outside.len()));
            }
        }
        // A grant that has ended hides those for other scopes too.
        if EndedGrant::find(&state.grants, kind, subject, context, at).is_some() {
            candidates.retain(|(_, obstacles)| *obstacles == 1);
        }
        let fewest_obstacles = candidates.iter().map(|(_, obstacles)| *obstacles).min();
        candidates.retain(|(_, obstacles)| Some(*obstacles) == fewest_obstacles);

        let approved = candidates
            .into_iter()
            .flat_map(|(id, _)| Self::of_grant(state, id, context));
        approved.take(MAX_COMPARED).collect()
    }

    /// A delegation may leave the names of the files to the grant that it is delegated from.
    fn of_grant(state: &State, id: GrantId, context: &Context) -> Vec<Self> {
        let mut lineage = state.grants.lineage(id).map(|grant| &grant.terms);
        let refusing = lineage.find(|terms| {
            let mut outside = terms.scope.keys_outside(context);
            outside.any(|key| key.as_str() == ARTIFACT)
        });
        let Some(terms) = refusing else {
            return Vec::new();
        };
        proposed::of_scope(state, &terms.subject, &terms.scope)
            .into_iter()
            .map(|files| Self { grant: id, files })
            .collect()
    }
}

/// What can be said about files that a check has denied.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Mismatch {
    /// The folder differs from the most similar approved one.
    Differs(Differences),
    /// The ledger has no list to compare the folder with.
    NotListed,
    /// A single file was given, and only folders are approved.
    ExpectedFolder,
    /// A folder was given, and only single files are approved.
    ExpectedFile,
}

/// How a folder differs from an approved one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Differences {
    /// The grant that allows the approved folder.
    pub grant: GrantId,
    /// The digest of the approved folder.
    pub digest: Digest,
    /// The approved files that the folder lacks.
    pub missing: Vec<String>,
    /// The files that the approved folder lacks.
    pub added: Vec<String>,
    /// The files with other contents.
    pub changed: Vec<String>,
    /// The approved digests without a list. The folder may be closer to one of those.
    pub not_compared: Vec<Digest>,
}

impl Mismatch {
    /// Compares the files that were `found` with the approved ones. Returns `None` if that shows nothing beyond the
    /// digests.
    #[must_use]
    pub fn of(found: &ModelFiles, approved: &[ApprovedFiles]) -> Option<Self> {
        if approved.is_empty() {
            return None;
        }
        let mut contents = approved.iter().map(|approved| &approved.files.contents);
        let is_file = |contents: &ModelContents| matches!(contents, ModelContents::File { .. });
        let is_folder = |contents: &ModelContents| {
            matches!(
                contents,
                ModelContents::Folder { .. } | ModelContents::UnlistedFolder
            )
        };

        match &found.contents {
            ModelContents::File { .. } => contents.all(is_folder).then_some(Self::ExpectedFolder),
            ModelContents::Folder { files } => Some(match closest(files, approved) {
                Some(differences) => Self::Differs(differences),
                None if contents.all(is_file) => Self::ExpectedFile,
                None => Self::NotListed,
            }),
            ModelContents::UnlistedFolder | ModelContents::Unknown => None,
        }
    }
}

fn closest(found: &FileList, approved: &[ApprovedFiles]) -> Option<Differences> {
    let mut compared = Vec::new();
    let mut not_compared = Vec::new();
    for ApprovedFiles { grant, files } in approved {
        match &files.contents {
            ModelContents::Folder { files: expected } => {
                compared.push(Differences::between(found, expected, *grant, files.digest));
            }
            ModelContents::File { .. } => {}
            ModelContents::UnlistedFolder | ModelContents::Unknown => {
                not_compared.push(files.digest);
            }
        }
    }

    // The number of identical files counts first: a small part of one version is still a copy of that version, even
    // if another one is fewer edits away. Ties go to the newest.
    let mut closest = compared.into_iter().min_by_key(|differences| {
        let identical = found.0.len() - differences.added.len() - differences.changed.len();
        (Reverse(identical), differences.missing.len())
    })?;
    closest.not_compared = not_compared;
    Some(closest)
}

/// The grants that a proposal follows: the last one with its limits, or else those that it replaces. What a release
/// replaces can be several versions old.
fn previous_grants(
    state: &State,
    kind: GrantKind,
    terms: &GrantTerms,
    vote: Option<&ProposalState>,
) -> BTreeSet<GrantId> {
    let mut replaced = terms.replaces.iter().filter_map(|id| state.grants.get(*id));
    if replaced.any(|old| old.terms.scope.artifact_digests() == terms.scope.artifact_digests()) {
        return terms.replaces.clone();
    }

    let limits = terms.scope.without_version();
    let end = vote.and_then(|vote| vote.ended.as_ref());
    let last = state.grants.of(kind, &terms.subject).iter().rfind(|id| {
        state.grants.get(**id).is_some_and(|old| {
            end.is_none_or(|end| old.granted_at < end.at)
                && (terms.replaces.contains(id) || old.terms.scope.without_version() == limits)
        })
    });
    match last {
        Some(id) if !terms.replaces.contains(id) => BTreeSet::from([*id]),
        _ => terms.replaces.clone(),
    }
}

impl Differences {
    /// How a proposed folder differs from the most similar one that it follows, if both are listed. `vote` is `None`
    /// for a draft.
    #[must_use]
    pub fn from_previous(
        state: &State,
        action: &Action,
        vote: Option<&ProposalState>,
        model: &ModelFiles,
    ) -> Option<Self> {
        let (kind, terms) = action.grants()?;
        let ModelContents::Folder { files } = &model.contents else {
            return None;
        };

        let mut previous = Vec::new();
        for grant in previous_grants(state, kind, terms, vote) {
            let old = &state.grants.get(grant)?.terms;
            let known = proposed::of_scope(state, &old.subject, &old.scope);
            previous.extend(
                known
                    .into_iter()
                    .map(|files| ApprovedFiles { grant, files }),
            );
        }
        closest(files, &previous)
    }

    fn between(found: &FileList, expected: &FileList, grant: GrantId, digest: Digest) -> Self {
        let mut differences = Self {
            grant,
            digest,
            missing: Vec::new(),
            added: Vec::new(),
            changed: Vec::new(),
            not_compared: Vec::new(),
        };
        for (name, hash) in &found.0 {
            match expected.0.get(name) {
                None => differences.added.push(name.clone()),
                Some(approved) if approved != hash => differences.changed.push(name.clone()),
                Some(_) => {}
            }
        }

        let names = expected.0.keys();
        let missing = names.filter(|name| !found.0.contains_key(*name));
        differences.missing = missing.cloned().collect();
        differences
    }
}
