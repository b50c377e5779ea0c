//! A subject's stop as one decision.
//!
//! A plain stop opens two votes, and members who stop at the same time open more. Every channel shows them as one
//! [`OpenStop`], which members join with `althing stop` or on the Stop page.

use super::joining::{can_join, freeze_to_sign, rank, stops_to_sign};
use super::stale::{is_for_one_grant, opposing_vote};
use super::{Prospect, StopMode};
use crate::authorization::VoteBrief;
use crate::rules::State;
use crate::rules::action::{Action, FreezeTarget};
use crate::rules::kind::{Decision, GrantKind};
use crate::rules::state::ProposalState;
use crate::rules::statements::Ballot;
use crate::values::id::{NodeId, ProposalId};
use crate::values::time::{Seconds, Timestamp};

/// A stop that some members have approved, and that waits for others.
#[derive(Debug, Clone)]
pub struct OpenStop {
    /// The model or agent, or everything.
    pub target: FreezeTarget,
    /// The members who approve any of its votes.
    pub approvers: Vec<NodeId>,
    /// The members who still have to sign a part, and have neither rejected nor abstained.
    pub awaited: Vec<NodeId>,
    /// Those of the awaited members who have rejected no stop of the target in the last day. Otherwise one member could
    /// wake the others again and again.
    pub to_wake: Vec<NodeId>,
    /// What is left to decide: the freeze, and then a revocation for each kind of grant. It is never empty.
    pub parts: Vec<StopPart>,
    /// True if a freeze covers the target already, or only waits for the host.
    pub is_frozen: bool,
    /// When its first vote was proposed.
    pub since: Timestamp,
    /// When the first of its parts closes.
    pub deadline: Timestamp,
    /// The votes behind it, with the members' reasons, the oldest first.
    pub votes: Vec<VoteBrief>,
}

/// A freeze or revocation, with the vote on it that a further member joins.
#[derive(Debug, Clone)]
#[allow(missing_docs, reason = "internal")]
pub struct StopPart {
    pub vote: ProposalId,
    pub action: Action,
    pub prospect: Prospect,
}

/// An open vote, with what it still needs.
type CountedVote<'a> = (&'a ProposalState, &'a Prospect);

impl OpenStop {
    /// Only the `votes` that `althing stop` would join belong to the stop. The others, such as a shorter freeze or the
    /// revocation of one grant, stay ordinary votes.
    pub(super) fn of(
        state: &State,
        now: Timestamp,
        target: FreezeTarget,
        votes: &[CountedVote<'_>],
    ) -> Option<Self> {
        let joinable = |action: &Action| {
            let mut found = votes.to_vec();
            found.retain(|(vote, prospect)| {
                // If the group has since chosen to keep a version, the vote keeps its own warning.
                is_alive(prospect)
                    && can_join(state, vote, action, now)
                    && opposing_vote(state, vote).is_none()
            });
            found
        };
        let is_decided = |action: &Action| {
            let found = joinable(action);
            found
                .iter()
                .any(|(_, prospect)| **prospect == Prospect::DecidesNow)
        };

        let revocations = revocations_of(&target, state, now);
        if !revocations.is_empty() && revocations.iter().all(is_decided) {
            return None;
        }
        let freeze = freeze_to_sign(target.clone(), state, now);
        let mut in_force = state.grants.freezes(now);
        let is_frozen = freeze.iter().any(is_decided)
            || in_force.any(|(frozen, _)| [&target, &FreezeTarget::Everything].contains(&frozen));

        let mut leads = Vec::new();
        let mut behind = Vec::new();
        for action in freeze.iter().chain(&revocations) {
            let found = joinable(action);
            let is_wanted = found.iter().any(|(vote, _)| state.tally(vote).approve > 0);
            if is_wanted && !is_decided(action) {
                leads.extend(
                    found
                        .iter()
                        .copied()
                        .max_by_key(|(vote, _)| rank(state, vote)),
                );
                behind.extend(found.iter().map(|(vote, _)| *vote));
            }
        }
        behind.sort_by_key(|vote| vote.content.created_at);

        // A member may reject a drill's freeze, and still want to hear that the model is to be revoked.
        let revoked_since = behind
            .iter()
            .find(|vote| vote.content.action.revokes().is_some())
            .map(|vote| vote.content.created_at);
        let answers_stop = |vote: &ProposalState, ballot: &Ballot| {
            vote.content.action.revokes().is_some() || revoked_since < Some(ballot.cast_at)
        };
        let mut declined = Vec::new();
        for vote in &behind {
            let against = ballots(vote).filter(|it| it.decision != Decision::Approve);
            declined.extend(
                against
                    .filter(|it| answers_stop(vote, it))
                    .map(|it| it.voter),
            );
        }

        let mut approvers = Vec::new();
        let mut awaited = Vec::new();
        for (member, _) in state.members.iter() {
            if behind.iter().any(|vote| state.has_approved(vote, member)) {
                approvers.push(member);
            }
            let can_help = leads.iter().any(|(vote, _)| {
                vote.electorate.contains_key(&member) && !state.has_approved(vote, member)
            });
            if can_help && !declined.contains(&member) {
                awaited.push(member);
            }
        }

        let mut to_wake = awaited.clone();
        let objectors = recent_objectors(&target, state, now, answers_stop);
        to_wake.retain(|member| !objectors.contains(member));

        Some(Self {
            to_wake,
            target,
            approvers,
            awaited,
            is_frozen,
            since: behind.first()?.content.created_at,
            deadline: leads.iter().map(|(vote, _)| vote.deadline).min()?,
            parts: Vec::from_iter(leads.into_iter().map(|(vote, prospect)| StopPart {
                vote: vote.id,
                action: vote.content.action.clone(),
                prospect: prospect.clone(),
            })),
            votes: behind.into_iter().map(VoteBrief::of).collect(),
        })
    }

    /// Returns whether every approver has asked only for a freeze.
    #[must_use]
    pub fn is_freeze_only(&self) -> bool {
        self.parts
            .iter()
            .all(|part| part.action.revokes().is_none())
    }

    /// The vote that stands for the stop where only one id fits: that of the part which does the most.
    #[must_use]
    pub fn main_vote(&self) -> Option<ProposalId> {
        self.parts.last().map(|part| part.vote)
    }

    /// Returns whether this is one of the votes behind it.
    #[must_use]
    pub fn has_vote(&self, id: ProposalId) -> bool {
        self.votes.iter().any(|vote| vote.proposal == id)
    }
}

/// The revocations that a plain stop of `target` would sign.
fn revocations_of(target: &FreezeTarget, state: &State, now: Timestamp) -> Vec<Action> {
    match target {
        FreezeTarget::Subject(subject)
            if StopMode::Lasting.for_subject(state, subject) == StopMode::Lasting =>
        {
            // The kind only matters for a subject without grants.
            stops_to_sign(GrantKind::Model, subject, true, state, now)
        }
        _ => Vec::new(),
    }
}

/// A stop stays in view even if others reject it, because changed votes could pass it.
const fn is_alive(prospect: &Prospect) -> bool {
    !matches!(
        prospect,
        Prospect::CannotPass { is_opposed: false } | Prospect::Refused { .. }
    )
}

fn ballots(vote: &ProposalState) -> impl Iterator<Item = &Ballot> {
    let casts = vote.electorate.values().filter_map(|it| it.vote.as_ref());
    casts.map(|cast| cast.ballot.content())
}

/// The members who have rejected a stop of the whole target in the last day, with a ballot that `counts`.
fn recent_objectors(
    target: &FreezeTarget,
    state: &State,
    now: Timestamp,
    counts: impl Fn(&ProposalState, &Ballot) -> bool,
) -> Vec<NodeId> {
    let is_recent = |at: Timestamp| now < at.saturating_add(Seconds::DAY);
    let mut objectors = Vec::new();
    for vote in state.proposals.latest_about(&target.to_string()) {
        let action = &vote.content.action;
        if !action.is_stop() || is_for_one_grant(action) {
            continue;
        }
        if !is_recent(vote.deadline) {
            break;
        }
        for ballot in ballots(vote).filter(|it| counts(vote, it)) {
            if ballot.decision == Decision::Reject && is_recent(ballot.cast_at) {
                objectors.push(ballot.voter);
            }
        }
    }
    objectors
}
