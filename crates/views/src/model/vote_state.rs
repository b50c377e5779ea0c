//! The state of an open vote: whether it waits for members, and if not, why.
//!
//! The rules end a vote early only if it passes, so a dead vote stays open until its deadline. Every channel reads
//! [`VoteState`], and none asks the library's predicates itself.

use crate::SettledState;
use althing::Refusal;
use althing::internal::authorization::Standings;
use althing::internal::dormant::{is_abandoned, is_dormant, is_moot_stop};
use althing::internal::guards::{Hazard, is_defeated};
use althing::internal::outgrown::is_outgrown;
use althing::internal::plan::check_approval;
use althing::internal::stale::{is_left_by_lift, is_overtaken};
use althing::plan::Prospect;
use althing::rules::state::ProposalState;

#[derive(Debug)]
pub enum VoteState {
    /// Members are asked to vote. That includes a stop which some member wants, even if others have rejected it.
    Waiting,
    /// The revocation of one grant that a lift has left open. Nobody is asked to approve it, but members may still want to.
    LeftByLift,
    /// A stop that nobody may approve, because the group has revoked its subject or lifted its freeze since.
    Overtaken,
    /// Any other stop on which the group has decided since it was proposed.
    DecidedSince,
    /// A revocation of what is revoked already.
    NothingToRevoke,
    /// Its own proposer rejects it.
    Abandoned,
    Lost(LossCause),
    Ended,
}

#[derive(Debug)]
pub enum LossCause {
    /// Members who were admitted after it opened can't vote on it.
    Outgrown,
    /// The guards refuse further approvals.
    Refused(Hazard),
    /// The rules could not carry it out.
    Fails(Refusal),
    /// It can pass only if members change their votes.
    Rejected,
    /// It can't pass even if everyone approves.
    TooFewLeft,
}

impl VoteState {
    pub fn of(state: &SettledState<'_>, vote: &ProposalState) -> Self {
        if vote.ended.is_some() {
            return Self::Ended;
        }

        if is_overtaken(state, vote) {
            return Self::Overtaken;
        }
        if revokes_nothing(state, vote) {
            return Self::NothingToRevoke;
        }
        if is_left_by_lift(state, vote) && !is_abandoned(state, vote) {
            return Self::LeftByLift;
        }
        if is_moot_stop(state, vote) {
            return Self::DecidedSince;
        }
        if !is_dormant(state, vote, state.at) {
            return Self::Waiting;
        }

        // Another vote may be decided first, and let this one pass although today's count says otherwise.
        let prospect = state.prospect(vote);
        if matches!(prospect, Prospect::PassesAtDeadline { .. }) && state.will_pass(vote) {
            return Self::Waiting;
        }

        if is_outgrown(state, vote) {
            Self::Lost(LossCause::Outgrown)
        } else if let Err(hazard) = check_approval(state, vote) {
            Self::Lost(LossCause::Refused(hazard))
        } else if is_defeated(state, vote) {
            Self::Lost(LossCause::Rejected)
        } else if is_abandoned(state, vote) {
            Self::Abandoned
        } else if let Some(refusal) = state.failure_of(vote, state.at) {
            Self::Lost(LossCause::Fails(refusal))
        } else if prospect == (Prospect::CannotPass { is_opposed: true }) {
            Self::Lost(LossCause::Rejected)
        } else {
            Self::Lost(LossCause::TooFewLeft)
        }
    }

    pub const fn is_waiting(&self) -> bool {
        matches!(self, Self::Waiting)
    }

    pub const fn is_overtaken(&self) -> bool {
        matches!(self, Self::Overtaken)
    }

    pub(crate) const fn is_rejected(&self) -> bool {
        matches!(self, Self::Lost(LossCause::Rejected))
    }
}

/// Whether a vote would only revoke what is revoked already. Revoking an expired grant can still end an outage.
fn revokes_nothing(state: &SettledState<'_>, vote: &ProposalState) -> bool {
    let Some((kind, terms)) = vote.content.action.revokes() else {
        return false;
    };
    if let Some(id) = terms.grant_id {
        return state.grants.revoked_by(id).is_some();
    }

    let subject = &terms.subject;
    let newest = state.grants.of(kind, subject).last();
    if newest.is_none_or(|id| state.grants.revoked_by(*id).is_none()) {
        return false;
    }

    // It would also end a grant that passes before it does.
    let mut others = state.proposals.about(subject.as_str());
    let has_open_grant =
        others.any(|other| other.ended.is_none() && other.content.action.grants().is_some());
    let standings = Standings::of(state);
    let mut live = standings.live_grants(kind, subject, state.at);
    !has_open_grant && live.next().is_none()
}
