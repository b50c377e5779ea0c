//! Lost votes, and the corrections that took their place.

use std::collections::BTreeSet;

use super::facts::SystemFacts;
use super::outcome::Outcome;
use super::register::keeps_terms;
use super::review::has_failed;
use super::system_uses::{UseIndex, may_be_same_owner};
use althing::internal::guards::{gives_way, is_defeated};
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

/// The later proposals that ask again for what `vote` asked, with or without changes, the oldest first. They are for
/// the same use, and replace the same approvals.
fn retries<'a>(
    state: &'a State,
    index: &UseIndex<'_>,
    vote: &ProposalState,
) -> Vec<&'a ProposalState> {
    let Some((_, terms)) = vote.content.action.grants() else {
        return Vec::new();
    };
    let mut ids = BTreeSet::from_iter(index.history_of(vote).iter().map(|other| other.id));
    if let Some(own) = index.use_of_vote(vote) {
        ids.extend(own.grants);
    }

    // A review or a change of facts also replaces the approval, but is no answer to a request for other terms.
    let keeps = |vote: &ProposalState| keeps_terms(state, &vote.content.action, Some(vote.id));
    let mut found = Vec::new();
    for later in ids.into_iter().filter_map(|id| state.proposals.get(id)) {
        let replaces = later.content.action.grants().map(|(_, its)| &its.replaces);
        if later.entry > vote.entry
            && replaces == Some(&terms.replaces)
            && keeps(later) == keeps(vote)
        {
            found.push(later);
        }
    }
    found.sort_by_key(|later| later.entry);
    found
}

/// A proposal and its retries for the same owner, up to the first that has passed.
pub(crate) fn attempts<'a>(
    state: &'a State,
    index: &UseIndex<'_>,
    first: &'a ProposalState,
) -> Vec<&'a ProposalState> {
    let mut found = vec![first];
    if first.status == ProposalStatus::Passed {
        return found;
    }

    let owner = SystemFacts::of(&first.content.parameters).owner;
    for retry in retries(state, index, first) {
        if may_be_same_owner(&owner, &SystemFacts::of(&retry.content.parameters).owner) {
            found.push(retry);
            if retry.status == ProposalStatus::Passed {
                break;
            }
        }
    }
    found
}

/// The vote that says what has become of a proposal: the proposal itself, or one that the board has made in its place.
///
/// A vote that has passed comes first, and then one that can pass. A withdrawn retry leaves the earlier result standing.
pub fn deciding_attempt<'a>(
    state: &'a State,
    index: &UseIndex<'_>,
    first: &'a ProposalState,
) -> &'a ProposalState {
    let all = attempts(state, index, first).into_iter();
    let deciding = all.max_by_key(|vote| {
        let has_passed = vote.status == ProposalStatus::Passed;
        let can_pass = vote.ended.is_none() && !gives_way(state, vote);
        let counts = vote.status != ProposalStatus::Withdrawn;
        (has_passed, can_pass, counts, vote.entry)
    });
    deciding.unwrap_or(first)
}

/// The corrected version of a lost proposal, if one was proposed before the lost vote closed, and has passed.
pub(crate) fn correction<'a>(
    state: &'a State,
    index: &UseIndex<'_>,
    lost: &ProposalState,
) -> Option<&'a ProposalState> {
    // A failed review rejects the use itself, so no later proposal counts as a corrected version of it.
    if !is_voted_down(state, lost) || has_failed(state, lost) {
        return None;
    }

    retries(state, index, lost).into_iter().find(|later| {
        let (old, new) = (&lost.content, &later.content);
        later.status == ProposalStatus::Passed
            && later.opened_at < lost.deadline
            && (old.action != new.action
                || old.parameters != new.parameters
                || old.description != new.description)
    })
}

/// The deadline of an open vote on the same use that was proposed while `vote` was open.
pub(crate) fn correction_deadline(index: &UseIndex<'_>, vote: &ProposalState) -> Option<Timestamp> {
    let end = vote.ended.as_ref().map_or(u64::MAX, |end| end.entry);
    let history = index.history_of(vote);
    let open = history.iter().rfind(|other| other.ended.is_none())?;
    (vote.entry < open.entry && open.entry < end).then_some(open.deadline)
}
