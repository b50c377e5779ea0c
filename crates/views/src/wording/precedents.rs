//! Which of the group's earlier decisions speak against a proposal. The others are only precedents.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

use crate::model::standing::stood;
use crate::model::versions::Version;
use althing::artifacts::model_files::ModelContents;
use althing::authorization::VoteBrief;
use althing::internal::artifacts::ProposedFiles;
use althing::internal::stale::lifted_at;
use althing::rules::state::ProposalState;
use althing::{Action, Digest, Grant, GrantId, GrantKind, GrantTerms, ProposalKind, State};

/// Those of the `past` decisions, the latest first, that speak against signing `action`.
pub(crate) fn speaking_against<'a>(
    state: &State,
    action: &Action,
    parameters: &Map<String, Value>,
    past: &'a [VoteBrief],
) -> Vec<&'a VoteBrief> {
    let mut found = Vec::new();
    for (position, brief) in past.iter().enumerate() {
        let Some(vote) = state.proposals.get(brief.proposal) else {
            continue;
        };
        let is_freeze = brief.kind == ProposalKind::EmergencyFreeze;
        let was_lifted = lifted_at(state, vote).is_some();

        let matters = match action.grants() {
            Some(_) if is_freeze => !was_lifted,
            Some((_, terms)) => {
                !is_renewal_of_another(state, terms, &vote.content.action)
                    && !has_moved_on(state, action, parameters, vote)
            }
            // A late member's stop would undo the lift.
            None if action.is_stop() => position == 0 && was_lifted,
            None => is_freeze && !was_lifted && !has_run_out(state, vote),
        };
        if matters {
            found.push(brief);
        }
    }
    found
}

pub(super) fn has_run_out(state: &State, freeze: &ProposalState) -> bool {
    match (&freeze.content.action, &freeze.ended) {
        (
            Action::EmergencyFreeze {
                duration_seconds, ..
            },
            Some(decision),
        ) => decision.at.saturating_add(*duration_seconds) <= state.now,
        _ => false,
    }
}

/// Whether `terms` only renew a grant, live or expired, that an earlier revocation has left alone.
fn is_renewal_of_another(state: &State, terms: &GrantTerms, earlier: &Action) -> bool {
    let is_renewed = |id: &GrantId| {
        state.grants.get(*id).is_some_and(|old| {
            let is_left =
                stood(state, *id, None) || (old.parent.is_none() && state.grants.stands(*id));
            old.terms.scope == terms.scope && is_left
        })
    };
    earlier.revokes().is_some() && terms.replaces.iter().any(is_renewed)
}

/// Whether a later version has passed in the place of each one that `revocation` ended, and `action` brings back
/// nothing of the revoked ones.
fn has_moved_on(
    state: &State,
    action: &Action,
    parameters: &Map<String, Value>,
    revocation: &ProposalState,
) -> bool {
    let Some((_, terms)) = action.grants() else {
        return false;
    };
    let mut revoked = Vec::new();
    let mut later = Vec::new();
    for kind in GrantKind::ALL {
        // The oldest comes first.
        for id in state.grants.of(*kind, &terms.subject) {
            let Some(grant) = state.grants.get(*id) else {
                continue;
            };
            match state.grants.revoked_by(*id) {
                Some(by) if by == revocation.id => revoked.push((*id, grant)),
                None if !revoked.is_empty() => later.push((*id, grant)),
                _ => {}
            }
        }
    }
    if revoked.is_empty() || later.is_empty() {
        return false;
    }

    let proposed = file_hashes(state, action, parameters);
    revoked.into_iter().all(|(old_id, old)| {
        let limits = old.terms.scope.without_version();
        let successor = later.iter().find(|(_, new)| {
            new.granted_at >= old.granted_at
                && new.terms.scope.without_version() == limits
                && is_other_version(old, &new.terms)
        });
        let Some((new_id, _)) = successor else {
            return false;
        };
        // Nothing says which files are weights. The fault was among those that the successor has changed.
        let mut suspects = hashes_of_grant(state, old_id);
        let kept = hashes_of_grant(state, *new_id);
        suspects.retain(|hash| !kept.contains(hash));
        is_other_version(old, terms) && suspects.is_disjoint(&proposed)
    })
}

/// Whether both name a version in the same way, and share none of its values.
fn is_other_version(old: &Grant, new: &GrantTerms) -> bool {
    let shares_label =
        !(old.terms.scope.values_of("version")).is_disjoint(&new.scope.values_of("version"));
    match (Version::of(&old.terms.scope), Version::of(&new.scope)) {
        (Version::Files(old), Version::Files(new)) => old.is_disjoint(&new) && !shares_label,
        (Version::Labels(_), Version::Labels(_)) => !shares_label,
        _ => false,
    }
}

fn hashes_of_grant(state: &State, id: GrantId) -> BTreeSet<Digest> {
    match state.proposals.get(id) {
        Some(vote) => file_hashes(state, &vote.content.action, &vote.content.parameters),
        None => BTreeSet::new(),
    }
}

/// The hashes of the files in the folders that a proposal lists.
fn file_hashes(
    state: &State,
    action: &Action,
    parameters: &Map<String, Value>,
) -> BTreeSet<Digest> {
    let mut hashes = BTreeSet::new();
    for model in ProposedFiles::of(state, action, parameters).files {
        if let ModelContents::Folder { files } = &model.contents {
            hashes.extend(files.iter().map(|(_, hash)| hash));
        }
    }
    hashes
}
