//! Which approvals pass a vote at once, and which only at its deadline.
//!
//! A vote ends early only if it would pass even if everyone else rejected it. So a vote can get all the approvals that
//! a [`Prospect`] asks for, and still stay open for days.

use std::collections::BTreeMap;

use super::thresholds::{least_weight, rules_of};
use crate::SettledState;
use crate::model::vote_state::VoteState;
use crate::model::voters::awaited;
use althing::internal::crossing;
use althing::internal::plan::check_approval;
use althing::plan::{Plan, PlanStep, Prospect};
use althing::rules::policy::Rule;
use althing::rules::state::ProposalState;
use althing::{Action, Decision, NodeId, State, Timestamp};

/// How far an open vote is from passing at once.
pub(crate) struct Margin {
    approving: u64,
    total: u64,
    /// The approving weight that passes it at once; `None` if it has to run until its deadline.
    decisive: Option<u64>,
    /// What each member's approval would add.
    weights: BTreeMap<NodeId, u64>,
    pub(crate) deadline: Timestamp,
    /// Whether some member can't approve this vote because they approved a revocation that it would undo.
    pub(super) is_held_up: bool,
}

/// The approving weight that meets every rule however the others vote, unless a rule forbids an early decision.
pub(super) fn decisive_weight(rules: &[Rule], total: u64) -> Option<u64> {
    if rules.iter().any(|rule| rule.runs_in_full) {
        return None;
    }
    let shares = rules.iter().flat_map(|rule| [rule.weight, rule.assent]);
    let least = shares
        .flatten()
        .map(|share| least_weight(total, |weight| share.is_met(weight, total)));
    Some(least.fold(1, u64::max))
}

fn decisive_for(action: &Action, rules: &[Rule], total: u64) -> Option<u64> {
    // Rejections don't count against a stop, so it passes as soon as it has enough approvals.
    if action.is_stop() {
        return Some(0);
    }
    decisive_weight(rules, total)
}

impl Margin {
    pub(crate) fn of(state: &State, vote: &ProposalState) -> Self {
        let tally = state.tally(vote);
        let weights = vote.electorate.iter().filter_map(|(node, elector)| {
            let member = state.members.present(*node)?;
            Some((*node, elector.weight.min(member.weight).get()))
        });
        Self {
            approving: tally.approve,
            total: tally.total,
            decisive: decisive_for(&vote.content.action, &rules_of(state, vote), tally.total),
            weights: weights.collect(),
            deadline: vote.deadline,
            is_held_up: crossing::undone_by(state, vote)
                .any(|revocation| state.tally(revocation).approve > 0),
        }
    }

    /// The margin after a plan's step is signed. `state` is the state before signing.
    pub(crate) fn after(state: &State, plan: &Plan, step: &PlanStep) -> Self {
        let vote = step.vote.as_ref();
        let vote = vote.and_then(|vote| state.proposals.get(vote.proposal));
        let mut margin = match vote {
            Some(vote) => Self::of(state, vote),
            None => Self::of_new(state, &step.action, plan.at),
        };

        let own = margin.weight_of(plan.member);
        let had_approved = vote.is_some_and(|vote| state.has_approved(vote, plan.member));
        match step.decision() {
            Some(Decision::Approve) if !had_approved => margin.approving += own,
            Some(Decision::Reject | Decision::Abstain) if had_approved => {
                margin.approving = margin.approving.saturating_sub(own);
            }
            _ => {}
        }
        margin
    }

    fn of_new(state: &State, action: &Action, now: Timestamp) -> Self {
        let rules = state.constitution.rules(&state.policy, action);
        let members = state.members.iter();
        let weights = members.map(|(node, member)| (node, member.weight.get()));
        let ends = rules.iter().map(|rule| now.saturating_add(rule.voting));
        Self {
            approving: 0,
            total: state.members.total_weight(),
            decisive: decisive_for(action, &rules, state.members.total_weight()),
            weights: weights.collect(),
            deadline: ends.max().unwrap_or(now),
            is_held_up: false,
        }
    }

    fn weight_of(&self, member: NodeId) -> u64 {
        self.weights.get(&member).copied().unwrap_or(0)
    }

    /// Whether more than half of the weight approves.
    pub(super) const fn has_majority(&self) -> bool {
        self.approving > self.total / 2
    }

    pub(super) const fn can_end_early(&self) -> bool {
        self.decisive.is_some()
    }

    /// Whether approvals from any `count` of `members` pass the vote at once. Assumes that they suffice at the
    /// deadline.
    pub(super) fn is_closed_by(&self, count: usize, members: &[NodeId]) -> bool {
        let mut weights = Vec::from_iter(members.iter().map(|member| self.weight_of(*member)));
        weights.sort_unstable();
        let least: u64 = weights.iter().take(count).sum();
        self.decisive
            .is_some_and(|decisive| self.approving + least >= decisive)
    }
}

/// The members whose single approval would pass an open vote at once, unless it waits for nobody.
pub fn deciders(state: &SettledState<'_>, vote: &ProposalState) -> Vec<NodeId> {
    if !VoteState::of(state, vote).is_waiting() {
        return Vec::new();
    }
    let mut members = match Prospect::of(state, vote) {
        Prospect::NeedsMore {
            approvals: Some(1),
            from,
        } => from,
        Prospect::PassesAtDeadline { .. } if check_approval(state, vote).is_ok() => {
            let revocations = Vec::from_iter(crossing::undone_by(state, vote));
            let mut members = awaited(state, vote);
            members.retain(|member| {
                !revocations
                    .iter()
                    .any(|revocation| state.has_approved(revocation, *member))
            });
            members
        }
        _ => Vec::new(),
    };
    let margin = Margin::of(state, vote);
    members.retain(|member| margin.is_closed_by(1, &[*member]));
    members
}
