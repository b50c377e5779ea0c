//! Votes that cross: a revocation, and a grant that would allow the same again.
//!
//! The rules supersede only votes that were proposed before the revocation. A later one survives it, and can pass a
//! week afterwards on approvals that were given before. So no member approves both. Any two majorities share a member,
//! which means that they can't both pass, and no voting rule has to change.

use crate::authorization::{RevokedAgents, kinds_of};
use crate::plan::guards::is_leftover;
use crate::rules::State;
use crate::rules::action::Action;
use crate::rules::grants::{CheckReason, Grant};
use crate::rules::kind::Decision;
use crate::rules::state::{ProposalState, ProposalStatus};
use crate::values::id::{GrantId, NodeId};
use crate::values::scope::Scope;
use crate::values::time::Seconds;

/// How long before a vote a revocation that crosses it can have opened. Its own vote lasts a day, but stays open for as
/// long as there is no host.
const LOOKBACK: Seconds = Seconds::days(30);

/// The revocations that a vote would undo: those that are open, and those that passed after it opened.
pub fn undone_by<'a>(
    state: &'a State,
    vote: &'a ProposalState,
) -> impl Iterator<Item = &'a ProposalState> {
    crossed_by(state, vote).filter(|revocation| match revocation.status {
        ProposalStatus::Passed => true,
        ProposalStatus::Open => !is_leftover(state, &revocation.content),
        _ => false,
    })
}

/// The members who abstain on an open vote since they approved a revocation that has not passed, each with that
/// revocation. They are free to approve again.
pub fn needless_abstentions<'a>(
    state: &'a State,
    vote: &'a ProposalState,
) -> Vec<(NodeId, &'a ProposalState)> {
    let mut found = Vec::new();
    for (member, elector) in &vote.electorate {
        let Some(cast) = &elector.vote else { continue };
        let ballot = cast.ballot.content();
        if ballot.decision != Decision::Abstain
            || undone_by(state, vote).any(|revocation| state.has_approved(revocation, *member))
        {
            continue;
        }
        let lapsed = crossed_by(state, vote).find(|revocation| {
            let voting = revocation.content.created_at..revocation.deadline;
            state.has_approved(revocation, *member) && voting.contains(&ballot.cast_at)
        });
        found.extend(lapsed.map(|revocation| (*member, revocation)));
    }
    found
}

/// The revocations that `vote` restores and that had not ended when it opened.
fn crossed_by<'a>(
    state: &'a State,
    vote: &'a ProposalState,
) -> impl Iterator<Item = &'a ProposalState> {
    let action = &vote.content.action;
    let subject = action.grants().map(|(_, terms)| terms.subject.as_str());
    let others = subject.into_iter().flat_map(|subject| {
        let revocations = state.proposals.revocations_of(subject);
        revocations.take_while(|other| {
            other.ended.is_none() || other.opened_at.saturating_add(LOOKBACK) >= vote.opened_at
        })
    });
    others.filter(move |other| {
        other
            .ended
            .as_ref()
            .is_none_or(|end| vote.entry < end.entry)
            && restores(state, action, other)
    })
}

/// Returns whether `action` would allow again what a revocation ends.
pub(super) fn restores(state: &State, action: &Action, revocation: &ProposalState) -> bool {
    let (Some((_, new)), Some((kind, revoked))) =
        (action.grants(), revocation.content.action.revokes())
    else {
        return false;
    };
    if new.subject != revoked.subject {
        return false;
    }

    let is_ended_by_it = |id: GrantId, grant: &Grant| {
        if revocation.status != ProposalStatus::Passed {
            return grant.state(state.now) != CheckReason::Revoked
                && revoked.grant_id.is_none_or(|only| only == id);
        }
        let ending = grant.ended.or_else(|| {
            grant.parent?;
            RevokedAgents::of(state).ending(id, state)
        });
        ending.is_some_and(|(by, _)| by == revocation.id)
    };
    let mut ids = kinds_of(kind)
        .iter()
        .flat_map(|kind| state.grants.of(*kind, &revoked.subject).iter().rev());
    ids.any(|id| {
        let old = state.grants.get(*id);
        old.is_some_and(|old| {
            is_ended_by_it(*id, old) && allows_again(&new.scope, &old.terms.scope)
        })
    })
}

/// Returns whether a new scope allows something that an old one did.
pub(super) fn allows_again(new: &Scope, old: &Scope) -> bool {
    new.overlaps(old) && !is_fix(new, old)
}

/// Returns whether a scope names only new files or, if it names no files, only new versions. The same files under
/// another version are no fix.
fn is_fix(new: &Scope, old: &Scope) -> bool {
    let files = new.artifact_digests();
    if !files.is_empty() {
        return files.is_disjoint(&old.artifact_digests());
    }
    let versions = new.values_of("version");
    !versions.is_empty() && versions.is_disjoint(&old.values_of("version"))
}
