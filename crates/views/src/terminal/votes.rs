//! An open vote as an item of a status.

use super::{Detail, effect_of, quotes};
use crate::SettledState;
use crate::layout::{self, Text, escaped};
use crate::model::facts::member_name;
use crate::model::notices::{Notice, Topic};
use crate::model::register::changed_facts;
use crate::wording::margin::deciders;
use crate::wording::members::namesake_warning;
use crate::wording::names::Names;
use crate::wording::progress::{self, OUTGROWN};
use crate::wording::words::joined;
use crate::wording::{consequences, shared_model};
use althing::authorization::VoteBrief;
use althing::plan::{Prospect, crossing, outgrown};
use althing::rules::action::FreezeTarget;
use althing::rules::state::ProposalState;
use althing::{Action, NodeId, State};

/// What a vote would do, who asked for it, who objects, its warnings, and what it needs from `reader` or others.
/// `notices` are those on the same screen.
pub fn open_vote(
    state: &SettledState<'_>,
    names: &Names<'_>,
    vote: &ProposalState,
    reader: Option<NodeId>,
    notices: &[Notice],
) -> Text {
    let subject = vote.content.action.subject();
    let mut text = Text::of(effect_of(state, vote, Detail::Brief));
    text.append(quotes::debate(
        names,
        subject,
        &VoteBrief::of(vote),
        Detail::Brief,
    ));
    for change in changed_facts(state, vote) {
        text.quote("Changes", &change.to_string());
    }

    let local = state.denials.as_ref();
    let mut warnings = consequences::of_passing(state, names, local, vote, state.at);
    warnings.extend(mix_ups(state, names, vote));
    for revocation in crossing::undone_by(state, vote) {
        let id = layout::id(state, revocation.id);
        warnings.push(format!("It would undo the revocation {id}."));
    }
    let refusal = progress::refusal(state, vote);
    let is_doubtful = (vote.content.action.grants().is_some() && !warnings.is_empty())
        || consequences::doubt_about_stop(state, names, vote).is_some()
        || refusal.is_some()
        || notices
            .iter()
            .any(|it| it.topic == Topic::Returning && it.proposal_id == vote.id);
    for warning in warnings.into_iter().chain(refusal) {
        text.warning(escaped(warning.trim_start()));
    }

    let closes = layout::distance(state.at, vote.deadline);
    let next = next_step(state, names, vote, reader, is_doubtful);
    text.line(format!("Closes {closes}. {}", escaped(&next)));
    text
}

fn next_step(
    state: &SettledState<'_>,
    names: &Names<'_>,
    vote: &ProposalState,
    reader: Option<NodeId>,
    is_doubtful: bool,
) -> String {
    if outgrown::is_outgrown(state, vote) {
        return OUTGROWN.to_owned();
    }
    let id = layout::id(state, vote.id);
    let command = format!("althing vote {id} approve");
    let freeze_status = progress::freeze_status(state, vote, state.at, names);
    let decides = reader.is_some_and(|reader| deciders(state, vote).contains(&reader));
    let is_short = matches!(Prospect::of(state, vote), Prospect::NeedsMore { .. });
    if decides && is_short && freeze_status.is_none() && !is_doubtful {
        return format!("Your vote decides it: {command}");
    }

    let needs = freeze_status.unwrap_or_else(|| progress::needs(state, names, vote));
    let is_awaited = reader.is_some_and(|reader| progress::awaited(state, vote).contains(&reader));
    if is_doubtful && (decides || is_awaited) {
        format!("{needs} Before you vote: althing proposal show {id}")
    } else if decides {
        format!("{needs} Your vote passes it now: {command}")
    } else if is_awaited {
        format!("{needs} To vote: {command}")
    } else {
        needs
    }
}

/// Warnings about possible confusion: other uses that software can't distinguish from this one or that a stop also
/// affects, and members whose names look alike.
fn mix_ups(state: &State, names: &Names<'_>, vote: &ProposalState) -> Vec<String> {
    let (action, parameters) = (&vote.content.action, &vote.content.parameters);
    let mut found = Vec::new();
    found.extend(shared_model::overlap(
        state,
        names,
        action,
        parameters,
        Some(vote),
    ));
    found.extend(shared_model::overlap_with_open_votes(
        state,
        names,
        action,
        parameters,
        Some(vote),
    ));

    let stopped = match (action, action.revokes()) {
        (
            Action::EmergencyFreeze {
                target: FreezeTarget::Subject(subject),
                ..
            },
            _,
        ) => Some(subject),
        (_, Some((_, terms))) if terms.grant_id.is_none() => Some(&terms.subject),
        _ => None,
    };
    found.extend(stopped.map(|subject| shared_model::every_use(state, names, subject, Some(vote))));

    let member = match action {
        Action::AddNode(new) => Some(new.keys.node),
        Action::ChangeNode(change) => Some(change.node),
        _ => None,
    };
    if let (Some(member), Some(name)) = (member, member_name(parameters)) {
        found.push(namesake_warning(state, names, name.as_str(), member));
    }
    found.retain(|sentence| !sentence.is_empty());
    found
}

/// For a vote that will pass at its deadline, says whose approval would pass it immediately.
pub fn passes_now(
    state: &SettledState<'_>,
    names: &Names<'_>,
    vote: &ProposalState,
) -> Option<String> {
    if !matches!(Prospect::of(state, vote), Prospect::PassesAtDeadline { .. }) {
        return None;
    }
    let people = deciders(state, vote).into_iter();
    let people = joined(people.map(|member| names.person(member)), "or")?;
    Some(format!("One more approval, from {people}, passes it now."))
}
