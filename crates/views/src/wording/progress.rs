//! What a vote still needs, and what voters should know before they sign.

use super::margin::{Margin, decisive_weight};
use super::names::Names;
use super::words;
use crate::SettledState;
use crate::model::outcome::Outcome;
use crate::model::switch_off::passed_stops;
pub use crate::model::voters::awaited;
use crate::text;
use althing::guards::is_defeated;
use althing::plan::dormant::{is_abandoned, is_dormant};
use althing::plan::outgrown::has_other_members;
use althing::plan::stale::{is_left_by_lift, is_stale};
use althing::plan::{Prospect, check_approval};
use althing::rules::action::FreezeTarget;
use althing::rules::policy::Rule;
use althing::rules::state::ProposalState;
use althing::rules::tally::{OtherVotes, Shortfall};
use althing::values::share::Share;
use althing::{Action, Decision, NodeId, ProposalStatus, Refusal, State, Timestamp};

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
pub fn rules_of(state: &State, proposal: &ProposalState) -> Vec<Rule> {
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
    let needed = rules
        .iter()
        .map(|rule| least(rule.weight).max(rule.assent.map_or(1, outweighs)))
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
pub fn total_note(state: &State, vote: &ProposalState, total: u64) -> Option<&'static str> {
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

/// What becomes of an open vote if nobody else votes, and why it is still open if it has enough approvals.
pub fn outlook(state: &SettledState<'_>, names: &Names<'_>, proposal: &ProposalState) -> String {
    let has_enough_today = state.shortfalls(proposal, OtherVotes::AsCast).is_empty();
    match state.prospect(proposal) {
        Prospect::DecidesNow | Prospect::PassesAtDeadline { .. } if has_enough_today => {
            by_count(state, proposal)
        }
        // Another vote will be decided before this one and affects its outcome, so today's count would mislead.
        Prospect::PassesAtDeadline { .. } | Prospect::Lapses { .. } => {
            needs(state, names, proposal)
        }
        _ => format!(
            "{} {}",
            by_count(state, proposal),
            needs(state, names, proposal)
        ),
    }
}

fn by_count(state: &State, proposal: &ProposalState) -> String {
    let tally = state.tally(proposal);
    let (needed, decisive) = thresholds(state, proposal, tally.total);
    let shortfalls = state.shortfalls(proposal, OtherVotes::AsCast);
    if shortfalls.is_empty() {
        let why = match decisive {
            Some(_) => "the members who have not approved could still defeat it",
            None => "the policy requires the full voting period",
        };
        return format!(
            "It has enough approving votes and passes at the deadline. It stays open because {why}."
        );
    }
    if tally.approve >= needed {
        let missing = Vec::from_iter(shortfalls.iter().map(ToString::to_string)).join("; ");
        return format!("It has enough votes, but not from the members that it needs: {missing}.");
    }
    match Outcome::counted(ProposalStatus::Rejected, tally.approve, tally.reject) {
        Outcome::Rejected => "As it stands, it is rejected at the deadline.".to_owned(),
        _ => "Without more approving votes, it lapses at the deadline.".to_owned(),
    }
}

/// For an open freeze: "Not frozen yet. Needs one more approval, from bea or cid."
pub fn freeze_status(
    state: &SettledState<'_>,
    proposal: &ProposalState,
    at: Timestamp,
    names: &Names<'_>,
) -> Option<String> {
    let target = frozen_target(proposal).filter(|_| proposal.ended.is_none())?;
    let mut in_force = state.grants.freezes(at);
    let is_frozen =
        in_force.any(|(frozen, _)| frozen == target || *frozen == FreezeTarget::Everything);
    if is_frozen {
        return Some("Frozen already by another vote. This one could only extend that.".to_owned());
    }

    let counted = Prospect::of(state, proposal);
    Some(match counted {
        Prospect::CannotPass { is_opposed: false } => {
            "Not frozen: too few of this vote's members are left. Propose it again.".to_owned()
        }
        _ => format!(
            "Not frozen yet. {}",
            worded(state, names, proposal, &counted)
        ),
    })
}

fn frozen_target(proposal: &ProposalState) -> Option<&FreezeTarget> {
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
    cast.is_some_and(|cast| cast.ballot.content().decision == Decision::Approve)
}

pub const CANCELLED: &str =
    "Its invitation was cancelled, so this key may be lost or someone else's. Reject it.";

pub const OUTGROWN: &str =
    "It can no longer pass, because the members admitted since it opened can't vote on it.";

/// Why approvals of an open vote are refused, if they are.
pub fn refusal(state: &State, proposal: &ProposalState) -> Option<String> {
    let hazard = check_approval(state, proposal).err()?;
    Some(format!("Further approving votes are refused: {hazard}."))
}

/// Why the rules could not carry out an open vote, if they could not.
fn failure(state: &SettledState<'_>, vote: &ProposalState) -> Option<String> {
    let cause = match state.failure_of(vote, state.at)? {
        Refusal::ParentNotLive => "the grant that it delegates from has ended".to_owned(),
        Refusal::NotFrozen => "the freeze has ended".to_owned(),
        Refusal::UnknownMember { .. } => "the member has left".to_owned(),
        other => other.to_string(),
    };
    Some(format!("It can't take effect: {cause}."))
}

/// Why an open vote is lost, if no member's change of mind could save it.
pub(crate) fn obstacle(state: &SettledState<'_>, vote: &ProposalState) -> Option<String> {
    if vote.ended.is_some() {
        return None;
    }
    let shortage = || {
        let unmet = state.shortfalls(vote, OtherVotes::Approve);
        Some(format!(
            "It can no longer pass. At best, {}.",
            unmet.first()?
        ))
    };
    refusal(state, vote)
        .or_else(|| failure(state, vote))
        .or_else(shortage)
}

/// Says so if an open vote on an approval has too many rejections, and members can still take them back.
pub(crate) fn defeat(state: &State, names: &Names<'_>, vote: &ProposalState) -> Option<String> {
    vote.content.action.grants()?;
    if vote.ended.is_some() || !is_defeated(state, vote) || refusal(state, vote).is_some() {
        return None;
    }
    let deadline = names.moment(vote.deadline);
    Some(format!(
        "It can't pass as it is. Until {deadline}, it can be corrected, or members can change their votes."
    ))
}

/// Why an open vote would not do what its terms suggest.
pub(crate) fn caveat(
    state: &SettledState<'_>,
    names: &Names<'_>,
    proposal: &ProposalState,
) -> Option<String> {
    let terms = proposal
        .content
        .action
        .grants()
        .filter(|_| proposal.ended.is_none());
    obstacle(state, proposal)
        .or_else(|| defeat(state, names, proposal))
        .or_else(|| super::warnings::revived(state, names, terms?.1))
}

/// What a vote still needs, or what became of it.
pub fn needs(state: &SettledState<'_>, names: &Names<'_>, vote: &ProposalState) -> String {
    worded(state, names, vote, &state.prospect(vote))
}

fn worded(
    state: &SettledState<'_>,
    names: &Names<'_>,
    vote: &ProposalState,
    expected: &Prospect,
) -> String {
    if is_left_by_lift(state, vote) {
        let needs = prospect(expected, &Margin::of(state, vote), names);
        return format!("{needs} Since the lift, nobody is asked to approve it.");
    }
    if vote.ended.is_none() && is_stale(state, &vote.content) {
        return "The group has decided on this since, so this vote waits for nobody and ends at its deadline.".to_owned();
    }
    let is_promised = matches!(expected, Prospect::PassesAtDeadline { .. });
    if !is_promised && is_abandoned(state, vote) && is_dormant(state, vote, state.at) {
        return "Its proposer rejects it, so it waits for nobody and ends at its deadline."
            .to_owned();
    }
    if matches!(expected, Prospect::NeedsMore { .. })
        && let Some(failure) = failure(state, vote)
    {
        return failure;
    }

    let needs = prospect(expected, &Margin::of(state, vote), names);
    // Its successor has no vote on it, and the member who has left may never answer.
    let is_stuck = matches!(expected, Prospect::NeedsMore { .. })
        && matches!(vote.content.action, Action::RemoveNode { .. })
        && has_other_members(state, vote);
    if is_stuck {
        return format!(
            "{needs} To ask today's members instead, propose it again under another title."
        );
    }
    needs
}

/// Like [`needs`], but takes a forecast, so it can also describe a vote as it would be after a planned signature.
pub(crate) fn prospect(prospect: &Prospect, margin: &Margin, names: &Names<'_>) -> String {
    match prospect {
        Prospect::DecidesNow => "It has enough approvals.".to_owned(),
        Prospect::PassesAtDeadline { deadline } => {
            format!(
                "Passes on {} unless enough members object.",
                names.moment(*deadline)
            )
        }
        Prospect::Lapses { at, after, failure } => {
            let cause = match (failure, after) {
                (Some(code), _) => {
                    format!("it can't be carried out by then ({})", text::failure(code))
                }
                (None, Some(other)) => format!(
                    "vote {} is decided first, and its approvals no longer suffice after that",
                    other.short()
                ),
                (None, None) => "another vote is decided first".to_owned(),
            };
            format!(
                "It has enough approvals today, but lapses on {}: {cause}.",
                names.moment(*at)
            )
        }
        Prospect::NeedsMore { approvals, from } => {
            missing_approvals(*approvals, from, margin, names)
        }
        Prospect::CannotPass { is_opposed: true } if margin.is_held_up => {
            // A member who approved such a revocation can't approve this vote, and may have abstained.
            "Too many members have voted against it, or for a revocation that it would undo, so it can't pass as \
             things stand."
                .to_owned()
        }
        Prospect::CannotPass { is_opposed: true } => {
            "Too many members reject it, so it can't pass unless they change their votes."
                .to_owned()
        }
        Prospect::CannotPass { is_opposed: false } => {
            "It can no longer pass, even if everyone approves.".to_owned()
        }
        Prospect::Refused { .. } => {
            "It can't pass, because further approvals are refused.".to_owned()
        }
        _ => "This is already decided.".to_owned(),
    }
}

/// Says which approvals are missing. A plain "Needs one more approval" implies that the vote then passes at once, so
/// the deadline is named if it would pass only then.
fn missing_approvals(
    approvals: Option<usize>,
    from: &[NodeId],
    margin: &Margin,
    names: &Names<'_>,
) -> String {
    let people = |members: &[NodeId], joint| {
        let people = members.iter().map(|member| names.person(*member));
        words::joined(people, joint).unwrap_or_default()
    };
    let deadline = names.moment(margin.deadline);
    let sooner = if margin.can_end_early() {
        "Passing sooner takes more."
    } else {
        "The policy requires the full voting period."
    };

    match approvals {
        None => format!("Needs more approvals, from {}.", people(from, "or")),
        Some(1) => {
            let (at_once, later): (Vec<NodeId>, Vec<NodeId>) = from
                .iter()
                .partition(|member| margin.is_closed_by(1, &[**member]));
            let bare = format!("Needs one more approval, from {}.", people(&at_once, "or"));
            let dated = match later[..] {
                [] => return bare,
                [only] => format!("With {}'s approval", names.person(only)),
                _ => format!("With the approval of {}", people(&later, "or")),
            };
            if at_once.is_empty() {
                format!("{dated} it passes on {deadline}. {sooner}")
            } else {
                format!("{bare} {dated} instead, it passes on {deadline}.")
            }
        }
        Some(count) => {
            let joint = if count == from.len() { "and" } else { "or" };
            let needed = format!("Needs {count} more approvals, from {}", people(from, joint));
            if margin.is_closed_by(count, from) {
                format!("{needed}.")
            } else {
                format!("{needed}, to pass on {deadline}. {sooner}")
            }
        }
    }
}

/// The last time to propose these terms again so that the vote ends by `end`; `None` if that has passed.
pub fn last_renewal(
    state: &State,
    proposal: &ProposalState,
    end: Timestamp,
    now: Timestamp,
) -> Option<Timestamp> {
    let (_, vote_ends) = state.terms_of_vote(&proposal.content, now);
    let spare = end.as_micros().checked_sub(vote_ends.as_micros())?;
    Timestamp::from_micros(now.as_micros() + spare)
}

/// What a vote [`needs`], if it is open.
pub fn next_step(
    state: &SettledState<'_>,
    names: &Names<'_>,
    vote: &ProposalState,
) -> Option<String> {
    vote.ended.is_none().then(|| needs(state, names, vote))
}
