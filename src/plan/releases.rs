//! Chooses the versions that a release retires.
//!
//! Each release has its own grant, so that approving it stops nothing. What it replaces is fixed when its vote opens,
//! and the deployment can move on or roll back before the vote closes.

use std::collections::BTreeSet;

use super::outcome::ProposalOutcome;
use super::renewal::last_renewal;
use super::repeat::open_revocations;
use crate::rules::State;
use crate::rules::action::GrantTerms;
use crate::rules::kind::GrantKind;
use crate::values::digest::Digest;
use crate::values::id::GrantId;

/// A grant for some of a model's files.
struct Release {
    id: GrantId,
    files: Vec<Digest>,
    /// The entries that opened and decided its vote.
    proposed: u64,
    approved: u64,
}

impl Release {
    /// Members can approve two waiting releases in either order. Either may then be deployed last, so neither is older.
    const fn is_older_than(&self, other: &Self) -> bool {
        self.proposed < other.proposed && self.approved < other.approved
    }
}

/// Every release that has had the limits of `terms`, in the order of approval. A grant without files is left out,
/// because no digest could keep it.
fn releases(state: &State, terms: &GrantTerms) -> Vec<Release> {
    let limits = terms.scope.without_version();
    let release = |id: &GrantId| {
        let scope = &state.grants.get(*id)?.terms.scope;
        let digests = scope.artifact_digests();
        let files = Vec::from_iter(digests.iter().filter_map(|digest| digest.parse().ok()));
        if files.is_empty() || scope.without_version() != limits {
            return None;
        }
        let vote = state.proposals.get(*id)?;
        Some(Release {
            id: *id,
            files,
            proposed: vote.entry,
            approved: vote.ended.as_ref()?.entry,
        })
    };
    let grants = state.grants.of(GrantKind::Model, &terms.subject);
    grants.iter().filter_map(release).collect()
}

/// The grants that a release replaces: those older than the newest kept version, unless they are kept too. A newer
/// grant stays, because it may be deployed during the vote.
///
/// The error is a kept digest that never had a grant with these limits. The running version is then unknown.
pub(super) fn retired_by(
    state: &State,
    terms: &GrantTerms,
    keep: &BTreeSet<Digest>,
) -> Result<BTreeSet<GrantId>, Digest> {
    let releases = releases(state, terms);
    let mut kept = Vec::new();
    for digest in keep {
        // The first approval counts, so that a renewal does not reorder the releases.
        let first = releases.iter().find(|it| it.files.contains(digest));
        kept.push(first.ok_or(*digest)?);
    }

    Ok(releases
        .iter()
        .filter(|old| !old.files.iter().any(|digest| keep.contains(digest)))
        .filter(|old| kept.iter().any(|kept| old.is_older_than(kept)))
        .map(|old| last_renewal(state, old.id))
        .filter(|id| state.grants.stands(*id) && !is_being_ended(state, terms, *id))
        .collect())
}

/// Whether a vote that can pass would replace or revoke the grant. A second vote on it would conflict with that one.
fn is_being_ended(state: &State, terms: &GrantTerms, id: GrantId) -> bool {
    let open = state.proposals.open_about(terms.subject.as_str());
    let replacements = open.filter(|vote| {
        let granted = vote.content.action.grants();
        granted.is_some_and(|(_, other)| other.replaces.contains(&id))
    });
    replacements
        .chain(open_revocations(state, id))
        .any(|vote| ProposalOutcome::of(state, vote, state.now) == ProposalOutcome::Waiting)
}

/// Whether replacing `old` only retires an earlier version, because `terms` leave a later one in place.
#[must_use]
pub fn only_retires(state: &State, terms: &GrantTerms, old: GrantId) -> bool {
    let is_other_version = state.grants.get(old).is_some_and(|old| {
        let files = old.terms.scope.artifact_digests();
        !files.is_empty() && files.is_disjoint(&terms.scope.artifact_digests())
    });
    if !is_other_version {
        return false;
    }
    releases(state, terms)
        .iter()
        .skip_while(|release| last_renewal(state, release.id) != old)
        .any(|later| state.grants.stands(later.id) && !terms.replaces.contains(&later.id))
}
