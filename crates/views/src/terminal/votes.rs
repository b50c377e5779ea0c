//! An open vote as an item of a status.

use super::{Detail, named_effect_of, quotes};
use crate::SettledState;
use crate::layout::{self, Text, escaped};
use crate::model::facts::member_name;
use crate::model::register::changed_facts;
use crate::model::stopped_work::WorkInUse;
use crate::model::timeline::system_of;
use crate::model::voters::{awaited, would_pass};
use crate::wording::consequences::past_heading;
use crate::wording::margin::deciders;
use crate::wording::members::namesake_warning;
use crate::wording::names::Names;
use crate::wording::warnings::{Concern, Warning, Warnings};
use crate::wording::{open_stop, progress, shared_model};
use althing::authorization::VoteBrief;
use althing::internal::offers::OpenStop;
use althing::internal::stale::is_for_one_grant;
use althing::rules::state::ProposalState;
use althing::{Action, NodeId, ProposalKind, State};

/// What a vote would do, who asked for it, who objects, its warnings, and what it needs from `reader` or others.
///
/// `advice` says how to keep the work here running.
pub fn open_vote(
    state: &SettledState<'_>,
    names: &Names<'_>,
    vote: &ProposalState,
    reader: Option<NodeId>,
    work: &dyn WorkInUse,
    advice: Text,
) -> Text {
    let action = &vote.content.action;
    let mut text = Text::of(named_effect_of(names, vote, Detail::Brief));
    let details = details_of_effect(state, names, vote);
    if !details.is_empty() {
        text.line(escaped(details.trim_start()));
    }
    let brief = VoteBrief::of(vote);
    text.append(quotes::debate(
        names,
        action.subject(),
        &brief,
        Detail::Brief,
    ));
    for change in changed_facts(state, vote) {
        text.quote("Changes", &change.to_string());
    }

    let list = Warnings::of_vote(state, names, vote, work);
    text.append(warnings(state, names, action, list.important()))
        .indented(advice);

    // A stop is urgent, so only a warning that speaks against it keeps the command from the reader.
    let is_doubtful = if action.is_stop() {
        list.iter()
            .any(|it| matches!(it.concern, Concern::OtherVote | Concern::NotInEffect))
    } else {
        list.must_be_read()
    };
    let closes = layout::distance(state.at, vote.deadline);
    let next = next_step(state, names, vote, reader, is_doubtful);
    text.line(format!("Closes {closes}. {}", escaped(&next)));
    text
}

/// Why members want an open stop, and what it needs.
pub fn open_stop(state: &SettledState<'_>, names: &Names<'_>, stop: &OpenStop) -> Text {
    let mut text = Text::new();
    for reason in open_stop::reasons(names, stop) {
        text.append(quotes::reason(
            &reason.speaker(names),
            reason.words,
            Detail::Brief,
        ));
    }
    let closes = layout::distance(state.at, stop.deadline);
    let progress = escaped(&open_stop::progress(state, names, stop));
    text.line(format!("{progress} Closes {closes}."));
    text
}

/// Lays out the warnings about `action`. The reason for an earlier decision is a member's text, so it is quoted.
pub fn warnings<'a>(
    state: &State,
    names: &Names<'_>,
    action: &Action,
    list: impl Iterator<Item = &'a Warning>,
) -> Text {
    let mut text = Text::new();
    for warning in list {
        let other = warning.vote.and_then(|id| state.proposals.get(id));
        match (warning.concern, other) {
            (Concern::History | Concern::Precedent, Some(earlier)) => {
                let earlier = VoteBrief::of(earlier);
                text.warning(escaped(&past_heading(names, action, &earlier)) + ".")
                    .indented(quotes::past_reason(names, action, &earlier))
            }
            (Concern::Routine, _) => text.line(escaped(&warning.text)),
            _ => text.warning(escaped(&warning.text)),
        };
    }
    text
}

fn next_step(
    state: &SettledState<'_>,
    names: &Names<'_>,
    vote: &ProposalState,
    reader: Option<NodeId>,
    is_doubtful: bool,
) -> String {
    let needs = progress::needs(state, names, vote);
    let Some(reader) = reader else {
        return needs;
    };
    let decides = deciders(state, vote).contains(&reader);
    if !decides && !awaited(state, vote).contains(&reader) {
        return needs;
    }

    let id = layout::id(state, vote.id);
    let command = format!("althing vote {id} approve");
    let is_freeze = vote.content.action.kind() == ProposalKind::EmergencyFreeze;
    if is_doubtful {
        format!("{needs} Before you vote: althing proposal show {id}")
    } else if !decides {
        format!("{needs} To vote: {command}")
    } else if is_freeze || would_pass(state, vote) {
        format!("{needs} Your vote passes it now: {command}")
    } else {
        format!("Your vote decides it: {command}")
    }
}

/// What a page's sentence of the effect adds to a terminal's: the uses that a stop affects, and a member whose name
/// looks like another's.
fn details_of_effect(state: &State, names: &Names<'_>, vote: &ProposalState) -> String {
    let action = &vote.content.action;
    if let Some(subject) = system_of(action)
        && action.is_stop()
        && !is_for_one_grant(action)
    {
        return shared_model::every_use(state, names, subject, Some(vote));
    }

    let member = match action {
        Action::AddNode(new) => new.keys.node,
        Action::ChangeNode(change) => change.node,
        _ => return String::new(),
    };
    match member_name(&vote.content.parameters) {
        Some(name) => namesake_warning(state, names, name.as_str(), member),
        None => String::new(),
    }
}
