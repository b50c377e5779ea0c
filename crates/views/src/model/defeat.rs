//! Lost votes, and the corrections that took their place.

use super::outcome::Outcome;
use super::register::keeps_terms;
use super::review::has_failed;
use super::system_uses::UseIndex;
use althing::guards::is_defeated;
use althing::rules::state::ProposalState;
use althing::{ProposalStatus, State, Timestamp};

/// The point in the history as of which a vote is described.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Settlement {
    pub(crate) at: Timestamp,
    pub(crate) entry: u64,
}

impl Settlement {
    /// When the vote ended; `None` while it can pass. A lost vote is described as of its opening, because its
    /// correction may change the use before it closes.
    pub(crate) fn of(state: &State, vote: &ProposalState) -> Option<Self> {
        if is_voted_down(state, vote) {
            return Some(Self {
                at: vote.opened_at,
                entry: vote.entry,
            });
        }
        let end = vote.ended.as_ref()?;
        Some(Self {
            at: end.at,
            entry: end.entry,
        })
    }
}

fn is_voted_down(state: &State, vote: &ProposalState) -> bool {
    match Outcome::of(vote) {
        Outcome::Open => is_defeated(state, vote),
        outcome => outcome == Outcome::Rejected,
    }
}

/// The corrected version of a lost proposal, if one was proposed before the lost vote closed, and has passed.
pub(crate) fn correction<'a>(
    state: &'a State,
    index: &UseIndex<'_>,
    lost: &ProposalState,
) -> Option<&'a ProposalState> {
    let (_, terms) = lost.content.action.grants()?;
    // A failed review rejects the use itself, so no later proposal counts as a corrected version of it.
    if !is_voted_down(state, lost) || has_failed(state, lost) {
        return None;
    }
    let own = index.use_of_vote(lost)?;

    let keeps = |vote: &ProposalState| keeps_terms(state, &vote.content.action, Some(vote.id));
    let mut approvals = own.grants.iter().filter_map(|id| state.proposals.get(*id));
    approvals.find(|later| {
        let (old, new) = (&lost.content, &later.content);
        let replaces = new.action.grants().map(|(_, terms)| &terms.replaces);
        later.status == ProposalStatus::Passed
            && later.entry > lost.entry
            && later.opened_at < lost.deadline
            && replaces == Some(&terms.replaces)
            && keeps(later) == keeps(lost)
            && (old.action != new.action
                || old.parameters != new.parameters
                || old.description != new.description)
    })
}
