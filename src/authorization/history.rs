//! What the ledger said at an earlier entry, worked out from today's state instead of a replay.
//!
//! A record names the last entry that its writer knew. Comparing the two ledgers shows whether a decision arrived late.

use std::collections::BTreeMap;

use super::Question;
use crate::rules::State;
use crate::rules::action::Action;
use crate::rules::event::Event;
use crate::rules::grants::{Grant, Grants, Verdict};
use crate::rules::kind::ProposalKind;
use crate::rules::revoked_agents::{RevokedAgents, lineage};
use crate::rules::state::{ProposalState, ProposalStatus};
use crate::values::id::{GrantId, ProposalId};
use crate::values::time::Timestamp;

/// Some of the grants, and all freezes, as they stood after an entry.
pub(crate) struct EarlierGrants<'a> {
    state: &'a State,
    entry: u64,
    pub(crate) grants: Grants,
}

/// Returns whether a decision was among the ledger's first `entry` entries.
pub(crate) fn is_decided_by(state: &State, decision: ProposalId, entry: u64) -> bool {
    entry_of(state, decision).is_some_and(|decided| decided <= entry)
}

/// The entry that decided a proposal.
pub(crate) fn entry_of(state: &State, decision: ProposalId) -> Option<u64> {
    Some(state.proposals.get(decision)?.ended.as_ref()?.entry)
}

impl<'a> EarlierGrants<'a> {
    /// Applies the decisions up to `entry` that concern `ids`, the grants that they are delegated from, or any freeze.
    pub(crate) fn of(state: &'a State, entry: u64, ids: impl Iterator<Item = GrantId>) -> Self {
        let wanted: BTreeMap<_, _> = ids.flat_map(|id| lineage(&state.grants, id)).collect();
        let mut effects = Vec::new();
        for (id, grant) in wanted {
            effects.push((id, grant.granted_at, issued(id, grant)));
            if let Some((by, at)) = grant.ended {
                effects.push((by, at, ended(id, grant, by)));
            }
        }
        let kinds = [ProposalKind::EmergencyFreeze, ProposalKind::LiftFreeze];
        let votes = state.proposals.of_kinds(&kinds);
        effects.extend(votes.into_iter().filter_map(freeze_effect));

        effects.retain(|(decision, ..)| is_decided_by(state, *decision, entry));
        effects.sort_by_cached_key(|(decision, ..)| entry_of(state, *decision));
        let mut grants = Grants::default();
        for (_, at, effect) in &effects {
            grants.apply(*at, effect);
        }
        Self {
            state,
            entry,
            grants,
        }
    }

    /// As [`Question::in_history`], by these grants.
    pub(crate) fn verdict(&self, question: Question<'_>, at: Timestamp) -> Verdict {
        let is_holder_revoked = |id| {
            let ending = RevokedAgents::of(self.state).ending(id, self.state);
            ending.is_some_and(|(by, time)| time <= at && is_decided_by(self.state, by, self.entry))
        };
        let (_, verdict) = question.among(&self.grants, at, is_holder_revoked);
        verdict
    }
}

impl Question<'_> {
    /// Returns whether `grant` allowed this at `at`, according to the ledger's first `entry` entries.
    pub(crate) fn was_allowed_by(
        self,
        grant: GrantId,
        state: &State,
        entry: u64,
        at: Timestamp,
    ) -> bool {
        let is_given = |verdict: Verdict| verdict.is_allowed() && verdict.grant == Some(grant);
        // Nearly every answer is newer than the last decision.
        let last_decision = state.proposals.decisions_on_use().next();
        let is_current = last_decision.is_none_or(|(_, end)| end.entry <= entry);
        if is_current && is_given(self.in_history(state, at).1) {
            return true;
        }
        is_given(EarlierGrants::of(state, entry, [grant].into_iter()).verdict(self, at))
    }
}

fn issued(id: GrantId, grant: &Grant) -> Event {
    Event::AuthorizationGranted {
        expires_at: grant.expires_at,
        grant_id: id,
        kind: grant.kind,
        parent: grant.parent,
        replaced: Default::default(),
        terms: grant.terms.clone(),
    }
}

/// A replacement ends a grant in the same way as a revocation.
fn ended(id: GrantId, grant: &Grant, by: ProposalId) -> Event {
    Event::AuthorizationRevoked {
        grant_ids: [id].into(),
        proposal_id: by,
        kind: grant.kind,
        subject: grant.terms.subject.clone(),
    }
}

fn freeze_effect(vote: &ProposalState) -> Option<(ProposalId, Timestamp, Event)> {
    if vote.status != ProposalStatus::Passed {
        return None;
    }
    let at = vote.ended.as_ref()?.at;
    let effect = match &vote.content.action {
        Action::EmergencyFreeze {
            target,
            duration_seconds,
        } => Event::FreezeImposed {
            proposal_id: vote.id,
            target: target.clone(),
            until: at.saturating_add(*duration_seconds),
        },
        Action::LiftFreeze { target } => Event::FreezeLifted {
            proposal_id: vote.id,
            target: target.clone(),
        },
        _ => return None,
    };
    Some((vote.id, at, effect))
}
