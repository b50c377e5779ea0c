//! Sentences about members, under the names that people know them by.

use super::names::{Names, PersonName};
use crate::model::switch_off::{met_running_work, sole_server};
use althing::internal::confirmation::{GroupOutcome, MemberOutcome, Obstacle, Outcome};
use althing::rules::action::{MemberChange, NewMember};
use althing::rules::preview::percent;
use althing::values::label::Name;
use althing::{NodeId, State};

/// Describes a new member's admission. Once the vote `is_over`, it states the weight instead of a share, because
/// today's total weight would give the wrong share.
pub(super) fn admission(
    state: &State,
    names: &Names<'_>,
    new: &NewMember,
    shown_as: Option<Name>,
    is_over: bool,
) -> String {
    let weight = new.weight.get();
    let share = if is_over {
        format!("a voting weight of {weight}")
    } else {
        format!(
            "{} of all votes",
            percent(weight, state.members.total_weight() + weight)
        )
    };
    let Some(name) = shown_as else {
        return format!("{} joins with {share}.", new.name);
    };

    // A display name must not disguise the name in the ledger, or be mistaken for another member's name.
    let warning = namesake_warning(state, names, name.as_str(), new.keys.node);
    if PersonName::spells(&name, &new.name) && warning.is_empty() {
        format!("{name} joins with {share}.")
    } else {
        format!("{name} ({}) joins with {share}.{warning}", new.name)
    }
}

pub(super) fn change(
    state: &State,
    names: &Names<'_>,
    change: &MemberChange,
    shown_as: Option<Name>,
    is_over: bool,
) -> String {
    let person = names.person(change.node);
    let mut text = match (change.weight, state.members.present(change.node)) {
        (Some(weight), _) if is_over => format!("{person} has a voting weight of {weight}."),
        (_, None) if !is_over => format!("{person} is not a member, so nothing changes."),
        (Some(weight), Some(member)) => {
            let total = state.members.total_weight();
            let before = percent(member.weight.get(), total);
            let after = percent(weight.get(), total - member.weight.get() + weight.get());
            format!("{person} has {after} of all votes instead of {before}.")
        }
        _ => format!("Update the details of {person}."),
    };

    if let Some(name) = change.name.as_ref().filter(|_| !is_over) {
        text += &format!(" The new name is {name}.");
    }
    if let Some(name) = shown_as {
        text += &format!(" {person} is shown as “{name}”.");
        text += &namesake_warning(state, names, name.as_str(), change.node);
    }
    text
}

pub(crate) fn namesake_warning(
    state: &State,
    names: &Names<'_>,
    name: &str,
    node: NodeId,
) -> String {
    match names.namesake(name, node) {
        Some(other) => format!(
            " That name looks like the name of another member, {}.",
            state.members.name_of(other)
        ),
        None => String::new(),
    }
}

/// The risks in the group's weights and policy.
pub fn remarks(state: &State, names: &Names<'_>) -> Vec<String> {
    state.lint_naming(&|name| names.person_named(name))
}

pub(crate) const BOARD_SERVER: &str = "the board's server";

/// The members' confirmations of a stop, under their display names. Outside a terminal, a board whose members have only
/// passkeys gets a single row, for its server.
pub(crate) fn as_shown(names: &Names<'_>, outcome: &GroupOutcome) -> GroupOutcome {
    if let Some(server) = sole_server(outcome)
        && !names.is_for_terminal()
    {
        let member = BOARD_SERVER.to_owned();
        return GroupOutcome(vec![MemberOutcome {
            member,
            ..server.clone()
        }]);
    }
    let mut outcome = outcome.clone();
    for confirmed in &mut outcome.0 {
        confirmed.member = names.person_named(&confirmed.member);
    }
    outcome
}

/// What the members have confirmed of a stop.
pub fn confirmations(names: &Names<'_>, outcome: &GroupOutcome) -> String {
    clauses(names, outcome).join("; ")
}

fn clauses(names: &Names<'_>, outcome: &GroupOutcome) -> Vec<String> {
    as_shown(names, outcome).clauses()
}

/// As [`confirmations`], for a stop that may have an [unenforced](super::owners::unenforced) use.
///
/// "No known process" would suggest that a vendor's product is off. So unless a member found a running process,
/// this names only the members who have not confirmed, since one of their processes may still be running. A board with
/// only passkeys has no such members.
pub(crate) fn confirmations_beside(
    names: &Names<'_>,
    outcome: &GroupOutcome,
    is_unenforced: bool,
) -> Option<String> {
    if !is_unenforced {
        return Some(confirmations(names, outcome));
    }
    let clauses = unenforced_clauses(names, outcome);
    (!clauses.is_empty()).then(|| clauses.join("; "))
}

/// The parts of [`confirmations_beside`] for a stop that has an unenforced use.
pub fn unenforced_clauses(names: &Names<'_>, outcome: &GroupOutcome) -> Vec<String> {
    if met_running_work(outcome) {
        return clauses(names, outcome);
    }
    if sole_server(outcome).is_some() {
        return Vec::new();
    }

    let silent = outcome.0.iter().filter(|member| {
        member.outcome == Outcome::Unconfirmed || member.obstacle == Some(Obstacle::Database)
    });
    let silent = Vec::from_iter(silent.map(|confirmed| names.person_named(&confirmed.member)));
    if silent.is_empty() {
        return Vec::new();
    }
    vec![format!(
        "the stop is not confirmed by {}",
        silent.join(", ")
    )]
}
