//! What the group has held against a subject before.

use std::cmp::Reverse;

use crate::authorization::VoteBrief;
use crate::rules::State;
use crate::rules::action::{Action, Matter};
use crate::rules::state::{Elector, ProposalState, ProposalStatus};

/// More than this would bury the proposal itself.
const SHOWN: usize = 5;

/// How many proposals of each sort are read, so that a vote does not get slower with its subject's history.
const SEARCHED: usize = 20;

/// The latest rejections, freezes and revocations of an action's subject, the newest first.
#[must_use]
pub fn past_of(state: &State, action: &Action) -> Vec<VoteBrief> {
    if action.matter() == Matter::Order {
        return Vec::new();
    }
    let subject = action.subject().unwrap_or_default();
    let mut votes = Vec::from_iter(
        state
            .proposals
            .notable_about(&subject, SEARCHED)
            .filter(|vote| is_adverse(vote, action)),
    );
    votes.sort_by_key(|vote| Reverse(vote.ended.as_ref().map(|end| end.entry)));
    votes.dedup_by_key(|vote| vote.id);
    votes.into_iter().take(SHOWN).map(VoteBrief::of).collect()
}

/// A grant that lapsed because nobody voted says nothing about its subject, and a rejected grant matters only to
/// someone who is deciding on another grant.
fn is_adverse(vote: &ProposalState, planned: &Action) -> bool {
    let action = &vote.content.action;
    match vote.status {
        ProposalStatus::Passed => action.is_stop(),
        ProposalStatus::Rejected if planned.grants().is_some() => {
            action.grants().is_some() && vote.electorate.values().any(Elector::rejects)
        }
        _ => false,
    }
}
