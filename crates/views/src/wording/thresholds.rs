//! The weights that a vote needs, and the weight to show for it.

use super::margin::decisive_weight;
use crate::model::switch_off::passed_stops;
use althing::rules::action::FreezeTarget;
use althing::rules::policy::Rule;
use althing::rules::state::ProposalState;
use althing::rules::tally::{OtherVotes, Shortfall};
use althing::values::share::Share;
use althing::{Action, Decision, NodeId, ProposalStatus, State, Timestamp};

/// The smallest weight from 1 to `total` that satisfies `is_enough`, or `total` if none does.
pub(super) fn least_weight(total: u64, is_enough: impl Fn(u64) -> bool) -> u64 {
    let (mut low, mut high) = (1, total);
    while low < high {
        let middle = low.midpoint(high);
        if is_enough(middle) {
            high = middle
        } else {
            low = middle + 1
        }
    }
    low
}

/// The rules from when a vote opened, plus the current rules while the vote is still open.
pub(crate) fn rules_of(state: &State, proposal: &ProposalState) -> Vec<Rule> {
    let mut rules = proposal.rules.clone();
    if proposal.ended.is_none() {
        let action = &proposal.content.action;
        let today = state.constitution.rules(&state.policy, action);
        rules.extend(today.into_iter().filter(|it| !proposal.rules.contains(it)));
    }
    rules
}

/// The approving weight that a proposal needs at its deadline, given its rejections, and the weight that decides it at
/// once, if any does.
pub fn thresholds(state: &State, proposal: &ProposalState, total: u64) -> (u64, Option<u64>) {
    let rejecting = match &proposal.ended {
        Some(end) => end.decision.as_ref().map_or(0, |count| count.reject),
        None => state.tally(proposal).reject,
    };
    let rules = rules_of(state, proposal);
    let least = |share: Option<Share>| {
        share.map_or(1, |share| {
            least_weight(total, |weight| share.is_met(weight, total))
        })
    };
    // Approving members can't also reject, so the weight cast is capped at the total.
    let outweighs = |share: Share| {
        least_weight(total, |weight| {
            share.is_met(weight, total.min(weight + rejecting))
        })
    };
    // A number of approvers takes at least the weight of the lightest members.
    let mut weights = Vec::from_iter(proposal.electorate.values().map(|it| it.weight.get()));
    weights.sort_unstable();
    let of_approvers = |rule: &Rule| weights.iter().take(rule.approvers).sum();

    let needed = rules
        .iter()
        .flat_map(|rule| {
            [
                least(rule.weight),
                rule.assent.map_or(1, outweighs),
                of_approvers(rule),
            ]
        })
        .fold(1, u64::max);
    (needed, decisive_weight(&rules, total))
}

/// The approving weight to show for a vote, followed by its [`thresholds`].
///
/// Members who recently supported a minority freeze count towards another freeze only as part of a majority (CON-23).
/// The tally leaves them out until then, so this counts towards the majority if that is at least as near.
pub(crate) fn shown_count(
    state: &State,
    vote: &ProposalState,
    counted: u64,
    total: u64,
) -> (u64, u64, Option<u64>) {
    let (needed, decisive) = thresholds(state, vote, total);
    let majority = needed.max(total / 2 + 1);
    if counted >= majority && minority_weight(state, vote).is_some_and(|weight| weight < needed) {
        return (counted, majority, decisive);
    }
    if vote.ended.is_none() && frozen_target(vote).is_some() {
        let approvers = vote
            .electorate
            .iter()
            .filter(|(node, _)| state.has_approved(vote, **node));
        let cast: u64 = approvers
            .filter_map(|(node, seat)| {
                Some(seat.weight.min(state.members.get(*node)?.weight).get())
            })
            .sum();
        if cast > counted && majority.saturating_sub(cast) <= needed.saturating_sub(counted) {
            return (cast, majority, decisive.map(|weight| weight.max(majority)));
        }
    }
    (counted, needed, decisive)
}

/// The weight that approved a closed freeze and had approved no recent minority freeze. This reads the history,
/// because a member's record has only its last minority freeze.
fn minority_weight(state: &State, vote: &ProposalState) -> Option<u64> {
    frozen_target(vote)?;
    let closed = vote.ended.as_ref()?.entry;
    let mut seats = vote.electorate.clone();
    seats.retain(|node, _| approves(vote, node));

    for earlier in passed_stops(state, None) {
        let end = earlier.ended.as_ref()?;
        let count = end.decision.as_ref()?;
        let is_minority = frozen_target(earlier).is_some() && count.approve <= count.total / 2;
        let rest_ends = end.at.saturating_add(State::BRAKE_REST);
        if is_minority && end.entry < closed && vote.opened_at < rest_ends {
            seats.retain(|node, _| !approves(earlier, node));
        }
    }
    Some(seats.values().map(|seat| seat.weight.get()).sum())
}

/// Explains why a vote's total weight differs from the weight of the members who can vote on it, if it does.
pub(crate) fn total_note(state: &State, vote: &ProposalState, total: u64) -> Option<&'static str> {
    let at_opening: u64 = vote.electorate.values().map(|it| it.weight.get()).sum();
    if total > at_opening {
        return Some(
            "The total includes weight that was added after this vote opened, which can't vote on it.",
        );
    }

    let end = vote.ended.as_ref().map_or(Timestamp::MAX, |end| end.at);
    let has_left_meanwhile = |member: &NodeId| {
        let is_removed_by_it = vote.status == ProposalStatus::Passed
            && matches!(&vote.content.action, Action::RemoveNode { node } if node == member);
        let left_at = state.members.get(*member).and_then(|it| it.left_at);
        !is_removed_by_it && left_at.is_some_and(|at| at <= end)
    };
    vote.electorate.keys().any(has_left_meanwhile).then_some(
        "The total includes members who left after this vote opened, whose approvals don't count.",
    )
}

/// Whether an open vote can pass without another approval: as it stands, or once rejections are taken back.
pub fn has_enough_approvals(state: &State, proposal: &ProposalState) -> bool {
    let shortfalls = state.shortfalls(proposal, OtherVotes::AsCast);
    shortfalls
        .iter()
        .all(|shortfall| matches!(shortfall, Shortfall::Assent { .. }))
}

pub(super) fn frozen_target(proposal: &ProposalState) -> Option<&FreezeTarget> {
    match &proposal.content.action {
        Action::EmergencyFreeze { target, .. } => Some(target),
        _ => None,
    }
}

fn approves(vote: &ProposalState, node: &NodeId) -> bool {
    let cast = vote
        .electorate
        .get(node)
        .and_then(|elector| elector.vote.as_ref());
    cast.is_some_and(|cast| crate::model::voters::side(cast) == Decision::Approve)
}
