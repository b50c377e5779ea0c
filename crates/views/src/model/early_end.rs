//! An approval must outlast the vote on it (CON-24). A draft that did so when it was written may no longer do so when a
//! member comes to sign it.

use althing::{Action, Seconds, State, Timestamp};

/// When a vote on an action would close if it opened `now`.
pub(crate) fn vote_deadline(state: &State, action: &Action, now: Timestamp) -> Timestamp {
    let rules = state.constitution.rules(&state.policy, action);
    let voting = rules.iter().map(|rule| rule.voting).max();
    now.saturating_add(voting.unwrap_or(Seconds::ZERO))
}

/// An end date for which the rules would refuse a proposal.
#[derive(Debug, Clone, Copy)]
pub struct EarlyEnd {
    pub(crate) end: Timestamp,
    pub(crate) has_passed: bool,
    pub(crate) deadline: Timestamp,
}

impl EarlyEnd {
    /// `None` if the action can be proposed `now`, as far as its end date goes.
    pub fn of(state: &State, action: &Action, now: Timestamp) -> Option<Self> {
        let end = action.grants()?.1.expires_at?;
        let deadline = vote_deadline(state, action, now);
        (end <= deadline).then_some(Self {
            end,
            has_passed: end <= now,
            deadline,
        })
    }
}
