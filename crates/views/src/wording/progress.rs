//! Words the [state](VoteState) of a vote: what it still needs, or why it waits for nobody.

use super::margin::{Margin, deciders};
use super::names::Names;
use super::thresholds::frozen_target;
use super::words;
use crate::SettledState;
use crate::model::vote_state::{LossCause, VoteState};
use crate::model::voters::would_pass;
use crate::text;
use althing::internal::outgrown::has_other_members;
use althing::internal::stale::lift_since;
use althing::plan::Prospect;
use althing::rules::action::FreezeTarget;
use althing::rules::state::ProposalState;
use althing::rules::tally::OtherVotes;
use althing::{Action, NodeId, Refusal};

pub(crate) const OUTGROWN: &str =
    "It can no longer pass, because the members admitted since it opened can't vote on it.";

const UNASKED: &str = "so it waits for nobody and ends at its deadline";

/// What a vote still needs, or why it needs nothing: "Not frozen yet. Needs one more approval, from bea or cid."
pub fn needs(state: &SettledState<'_>, names: &Names<'_>, vote: &ProposalState) -> String {
    let sentence = match VoteState::of(state, vote) {
        VoteState::Waiting => waiting(state, names, vote),
        VoteState::LeftByLift => {
            let needs = waiting(state, names, vote);
            format!("The lift let it run again, but approving this would still revoke it. {needs}")
        }
        VoteState::Overtaken => {
            let decision = match lift_since(state, vote) {
                Some(_) => "lifted the freeze",
                None => "revoked it already",
            };
            return format!(
                "The group has {decision}, so this vote is overtaken, and nobody can approve it."
            );
        }
        VoteState::DecidedSince => format!("The group has decided on this since, {UNASKED}."),
        VoteState::NothingToRevoke => format!("This has been revoked already, {UNASKED}."),
        VoteState::Abandoned => format!("Its proposer rejects it, {UNASKED}."),
        VoteState::Lost(LossCause::Outgrown) => OUTGROWN.to_owned(),
        VoteState::Lost(LossCause::Refused(hazard)) => {
            format!("It can't pass, because further approvals are refused: {hazard}.")
        }
        VoteState::Lost(LossCause::Fails(refusal)) => failure(&refusal),
        VoteState::Lost(LossCause::Rejected) => rejected(&Margin::of(state, vote)),
        VoteState::Lost(LossCause::TooFewLeft) => too_few_left(state, vote),
        VoteState::Ended => return "This is already decided.".to_owned(),
    };

    // A member who has asked for a freeze may assume that it is in force.
    let Some(target) = frozen_target(vote) else {
        return sentence;
    };
    let mut freezes = state.grants.freezes(state.at);
    if freezes.any(|(frozen, _)| frozen == target || *frozen == FreezeTarget::Everything) {
        format!("Frozen already by another vote, which this one could only extend. {sentence}")
    } else {
        format!("Not frozen yet. {sentence}")
    }
}

/// What a waiting vote [`needs`], in the few words of a row.
pub(crate) fn in_brief(state: &SettledState<'_>, vote: &ProposalState) -> String {
    match state.prospect(vote) {
        Prospect::NeedsMore {
            approvals: Some(count),
            ..
        } => format!("needs {count} more"),
        _ => format!("closes on {}", words::day(vote.deadline)),
    }
}

/// What a vote [`needs`], if it is open.
pub fn next_step(
    state: &SettledState<'_>,
    names: &Names<'_>,
    vote: &ProposalState,
) -> Option<String> {
    vote.ended.is_none().then(|| needs(state, names, vote))
}

/// For a vote that will pass at its deadline, says whose approval would pass it immediately.
pub fn passes_now(
    state: &SettledState<'_>,
    names: &Names<'_>,
    vote: &ProposalState,
) -> Option<String> {
    if !would_pass(state, vote) {
        return None;
    }
    let people = deciders(state, vote).into_iter();
    let people = words::joined(people.map(|member| names.person(member)), "or")?;
    Some(format!("One more approval, from {people}, passes it now."))
}

fn waiting(state: &SettledState<'_>, names: &Names<'_>, vote: &ProposalState) -> String {
    let expected = state.prospect(vote);
    let needs = prospect(&expected, &Margin::of(state, vote), names);
    if !matches!(expected, Prospect::NeedsMore { .. }) {
        return needs;
    }

    if let Some(refusal) = state.failure_of(vote, state.at) {
        return failure(&refusal);
    }
    if names_deadline(state, vote)
        && let Some(first) = forestalling_vote(state, vote)
    {
        return format!(
            "Another vote settles this first, on {}. This one matters only if enough members approve to pass it before then.",
            names.moment(first.deadline)
        );
    }
    // A successor has no vote on the removal, and the member who has left may never answer.
    let is_removal = matches!(vote.content.action, Action::RemoveNode { .. });
    if is_removal && has_other_members(state, vote) {
        return format!(
            "{needs} To ask today's members instead, propose it again under another title."
        );
    }
    needs
}

/// The vote that is going to pass before this one's deadline, after which this one can't be carried out.
fn forestalling_vote<'a>(
    state: &'a SettledState<'_>,
    vote: &ProposalState,
) -> Option<&'a ProposalState> {
    let mut others = state.proposals.open_about(&vote.content.action.subject()?);
    let first = others.find(|other| other.deadline < vote.deadline && state.will_pass(other))?;
    state.future().state().failure_of(vote, vote.deadline)?;
    Some(first)
}

/// Whether the approvals that a waiting vote [`needs`] may pass it only at its deadline, so that the sentence has a date.
pub fn names_deadline(state: &SettledState<'_>, vote: &ProposalState) -> bool {
    match state.prospect(vote) {
        Prospect::PassesAtDeadline { .. } | Prospect::Lapses { .. } => true,
        Prospect::NeedsMore {
            approvals: Some(count),
            from,
        } => !Margin::of(state, vote).is_closed_by(count, &from),
        _ => false,
    }
}

fn failure(refusal: &Refusal) -> String {
    let cause = match refusal {
        Refusal::ParentNotLive => "the grant that it delegates from has ended".to_owned(),
        Refusal::NotFrozen => "the freeze has ended".to_owned(),
        Refusal::UnknownMember { .. } => "the member has left".to_owned(),
        other => other.to_string(),
    };
    format!("It can't take effect: {cause}.")
}

fn rejected(margin: &Margin) -> String {
    // A member who has approved such a revocation can't approve this vote, and may have abstained.
    let sentence = if margin.is_held_up {
        "Too many members have voted against it, or for a revocation that it would undo, so it can't pass as things \
         stand."
    } else {
        "Too many members reject it, so it can't pass unless they change their votes."
    };
    sentence.to_owned()
}

const HOPELESS: &str = "It can no longer pass, even if everyone approves.";

fn too_few_left(state: &SettledState<'_>, vote: &ProposalState) -> String {
    match state.shortfalls(vote, OtherVotes::Approve).first() {
        Some(shortfall) => format!("{HOPELESS} At best, {shortfall}."),
        None => HOPELESS.to_owned(),
    }
}

/// Words a forecast, which may also be that of a vote after a planned signature.
pub(super) fn prospect(prospect: &Prospect, margin: &Margin, names: &Names<'_>) -> String {
    match prospect {
        Prospect::DecidesNow => "It has enough approvals.".to_owned(),
        Prospect::PassesAtDeadline { deadline } => {
            let deadline = names.moment(*deadline);
            format!("Passes on {deadline} unless enough members object.")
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
            let at = names.moment(*at);
            format!("It has enough approvals today, but lapses on {at}: {cause}.")
        }
        Prospect::NeedsMore { approvals, from } => {
            missing_approvals(*approvals, from, margin, names)
        }
        Prospect::CannotPass { is_opposed: true } => rejected(margin),
        Prospect::CannotPass { is_opposed: false } => HOPELESS.to_owned(),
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
