//! Open votes that would allow more than a proposed grant.
//!
//! Grants add up, and a vote can't be withdrawn once others have voted. So a proposal with a mistyped limit stays open
//! beside its correction, and passes at its deadline unless those who approved it change their votes.

use serde::Serialize;

use crate::plan::guards::is_defeated;
use crate::rules::State;
use crate::rules::action::{Action, GrantTerms};
use crate::rules::state::{Elector, ProposalState, ProposalStatus};
use crate::values::id::{NodeId, ProposalId};
use crate::values::time::Timestamp;

/// Another open vote on the same subject, which would allow something that this one does not.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct WiderVote {
    /// That vote.
    pub proposal: ProposalId,
    /// When it passes if nobody else votes; `None` if it lacks approvals.
    pub passes_at: Option<Timestamp>,
    /// Whether the member has rejected it already.
    pub is_rejected_by_member: bool,
}

/// The open votes that would allow more than `action`, oldest first. Those that the group has voted down are left out.
#[must_use]
pub fn wider_votes(
    state: &State,
    action: &Action,
    member: Option<NodeId>,
    now: Timestamp,
) -> Vec<WiderVote> {
    let Some((_, own)) = action.grants() else {
        return Vec::new();
    };

    let mut forecast = None;
    let mut found = Vec::new();
    for vote in state.proposals.open_about(own.subject.as_str()) {
        let Some((_, other)) = vote.content.action.grants() else {
            continue;
        };
        // Votes on staging and on production are both meant, unless a proposer says otherwise.
        let may_be_mistake = other.scope.overlaps(&own.scope) || is_disowned(vote);
        if !may_be_mistake || is_defeated(state, vote) || !allows_more(other, own, now) {
            continue;
        }

        let future = forecast.get_or_insert_with(|| state.forecast([&own.subject]));
        let later = future.proposals.get(vote.id);
        let passed = later.filter(|later| later.status == ProposalStatus::Passed);
        let elector = member.and_then(|member| vote.electorate.get(&member));
        found.push(WiderVote {
            proposal: vote.id,
            passes_at: passed.and_then(|vote| Some(vote.ended.as_ref()?.at)),
            is_rejected_by_member: elector.is_some_and(Elector::rejects),
        });
    }
    found
}

/// Whether a vote's own proposer rejects it.
pub(super) fn is_disowned(vote: &ProposalState) -> bool {
    let proposer = vote.electorate.get(&vote.content.proposer);
    proposer.is_some_and(Elector::rejects)
}

/// Compares two grants as if both were decided now.
fn allows_more(other: &GrantTerms, own: &GrantTerms, now: Timestamp) -> bool {
    let start = |terms: &GrantTerms| terms.not_before.unwrap_or(now).max(now);
    let end = |terms: &GrantTerms| {
        let by_duration = terms.duration_seconds.map(|it| now.saturating_add(it));
        terms.expires_at.or(by_duration).unwrap_or(Timestamp::MAX)
    };
    !other.scope.is_within(&own.scope) || start(other) < start(own) || end(other) > end(own)
}
