//! A summary of a vote: who proposed it, and the reasons that the members gave.

use serde::Serialize;

use crate::rules::kind::{Decision, ProposalKind};
use crate::rules::state::{ProposalState, ProposalStatus};
use crate::values::id::{NodeId, ProposalId};
use crate::values::label::{Prose, Title};
use crate::values::time::Timestamp;

/// A vote, with the reasons that people gave.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct VoteBrief {
    /// The proposal.
    pub proposal: ProposalId,
    /// Its kind.
    pub kind: ProposalKind,
    /// Its status.
    pub status: ProposalStatus,
    /// When it ended, or else its deadline.
    pub ends_at: Timestamp,
    /// Who proposed it.
    pub proposer: NodeId,
    /// The proposer's summary.
    pub title: Title,
    /// The proposer's reasons.
    pub description: Prose,
    /// The rejections, and then the other ballots that give a reason.
    pub comments: Vec<VoterComment>,
}

/// What one member said in a vote.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct VoterComment {
    /// The member.
    pub member: NodeId,
    /// How its ballot counts.
    pub decision: Decision,
    /// Its reason, which may be empty for a rejection.
    pub reason: Prose,
}

impl VoteBrief {
    #[doc(hidden)]
    #[must_use]
    pub fn of(vote: &ProposalState) -> Self {
        let mut comments = Vec::new();
        for (member, elector) in &vote.electorate {
            let Some(cast) = &elector.vote else { continue };
            let ballot = cast.ballot.content();
            let decision = if elector.rejects() {
                Decision::Reject
            } else {
                ballot.decision
            };
            if decision == Decision::Reject || !ballot.rationale.as_str().trim().is_empty() {
                comments.push(VoterComment {
                    member: *member,
                    decision,
                    reason: ballot.rationale.clone(),
                });
            }
        }
        comments.sort_by_key(|comment| comment.decision != Decision::Reject);

        Self {
            proposal: vote.id,
            kind: vote.content.action.kind(),
            status: vote.status,
            ends_at: vote.ended.as_ref().map_or(vote.deadline, |end| end.at),
            proposer: vote.content.proposer,
            title: vote.content.title.clone(),
            description: vote.content.description.clone(),
            comments,
        }
    }

    /// The rejections.
    pub fn objections(&self) -> impl Iterator<Item = &VoterComment> {
        self.comments
            .iter()
            .filter(|comment| comment.decision == Decision::Reject)
    }
}
