//! The inventory's table: one row for each use, starting with those that need attention.

use maud::{Markup, html};

use crate::model::conditions::has_conditions;
use crate::model::facts::SystemFacts;
use crate::model::inventory::{System, SystemStatus};
use crate::model::standing::{end_of, ending};
use crate::pages::icons::Icon;
use crate::pages::parts::said;
use crate::pages::{LinkStyle, effect, links, table};
use crate::wording::effect::Label;
use crate::wording::names::Names;
use crate::wording::words::{self, capitalized, shortened};
use crate::{SettledState, layout};
use althing::internal::authorization::Standings;
use althing::{State, Subject, Timestamp};

/// Each column's `sort` value, if it is sortable, and its heading.
pub(super) const COLUMNS: [(Option<&str>, &str); 7] = [
    (Some("name"), "Use"),
    (Some("status"), "Status"),
    (Some("owner"), "Owner"),
    (Some("risk"), "Risk"),
    (None, "Limits"),
    (None, "Approved until"),
    (Some("review"), "Review"),
];

/// The maximum number of characters in a cell. The use's page has the full text.
const CELL_CHARS: usize = 60;

/// The sections of the table, unless the reader has chosen a sort order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum InventorySection {
    Attention,
    Approved,
    NotApproved,
}

impl InventorySection {
    pub fn of(system: &System<'_>) -> Self {
        match system.status {
            _ if system.flags().next().is_some() => Self::Attention,
            SystemStatus::Approved | SystemStatus::Scheduled => Self::Approved,
            SystemStatus::Unknown
            | SystemStatus::Blocked
            | SystemStatus::Frozen
            | SystemStatus::Suspended
            | SystemStatus::Unregistered => Self::Attention,
            _ => Self::NotApproved,
        }
    }

    pub(super) const fn heading(self) -> &'static str {
        match self {
            Self::Attention => "Needs attention",
            Self::Approved => "Approved, nothing overdue",
            Self::NotApproved => "Not approved",
        }
    }
}

pub(super) fn row(state: &SettledState<'_>, names: &Names<'_>, system: &System<'_>) -> Markup {
    let label = Label::of_use(names, system.kind, system.id, system.name());
    // A name from an imported log may not be a valid subject, in which case it has no page.
    let link = system.id.parse::<Subject>().ok().map(|_| link(system));

    html! {
        tr {
            th scope="row" { (effect::name(&label, link.as_deref())) }
            td { (table::statuses(system)) }
            td.owner { (fact(system, |facts| &facts.owner, str::to_owned)) }
            td.extra { (fact(system, |facts| &facts.risk, capitalized)) }
            td.extra.soft.limits { (said(&shortened(&limits(state, system), CELL_CHARS))) }
            td.extra.soft.ends { (end(state, system)) }
            td.extra.soft.ends { @if !system.grants.is_empty() { (said(&words::stated_day(&system.approved.review_date))) } }
            td.extra {
                @if system.status.can_be_stopped() {
                    a.link.stop href=(links::query("/stop", [("subject", system.id)])) {
                        (Icon::Stop) "Stop" @if system.is_one_of_several { " all" span.unseen { " uses" } }
                    }
                }
            }
        }
    }
}

/// The approved fact, or else the proposed one in italics.
fn fact(
    system: &System<'_>,
    field: fn(&SystemFacts) -> &String,
    worded: fn(&str) -> String,
) -> Markup {
    let cell = |text: &str| said(&shortened(&worded(text).replace('\n', " "), CELL_CHARS));
    let approved = field(&system.approved);
    let proposed = field(&system.proposed);
    html! {
        @if !approved.is_empty() { (cell(approved)) }
        @else if !proposed.is_empty() { i.soft { (cell(proposed)) span.unseen { " (proposed)" } } }
    }
}

fn limits(state: &State, system: &System<'_>) -> String {
    let limits = match Vec::from_iter(system.live(state))[..] {
        [] => return String::new(),
        [grant] => layout::scope(&grant.terms.scope),
        ref several => return format!("{} approvals", several.len()),
    };

    match (
        limits.is_empty(),
        has_conditions(&system.approved.conditions),
    ) {
        (true, false) => "No limits".to_owned(),
        (true, true) => "Conditions".to_owned(),
        (false, false) => limits,
        (false, true) => format!("Conditions, and {limits}"),
    }
}

/// When the use stops or has stopped. If other approvals go on, it says which limits the date is for.
fn end(state: &SettledState<'_>, system: &System<'_>) -> Markup {
    let here = system
        .ends_here
        .and_then(|(at, id)| Some((at, state.grants.get(id)?.terms.scope.clone())));
    // This installation may run only staging, while production ends first.
    let ends = here.into_iter().chain(system.first_end(state, state.at));
    let Some((at, scope)) = ends.min_by_key(|(at, _)| *at) else {
        return html! { (last_end(state, system)) };
    };
    let has_others = match Vec::from_iter(system.live(state))[..] {
        [] => false,
        [only] => only.terms.scope != scope && only.terms.scope.without_version() != scope,
        ref several => several.iter().any(|other| other.terms.scope != scope),
    };
    html! {
        @if at <= state.at && !system.grants.is_empty() { "Ended " }
        (words::day(at))
        @if has_others && !scope.is_unrestricted() {
            " " small { (said(&shortened(&words::limits(&scope), CELL_CHARS))) }
        }
    }
}

fn last_end(state: &State, system: &System<'_>) -> String {
    let ends = Vec::from_iter(system.live(state).map(|grant| end_of(state, grant)));
    if ends.contains(&None) {
        return "No end date".to_owned();
    }

    let past = || {
        let standing = Standings::of(state).grant(system.decision?.id, Timestamp::MAX)?;
        ending(&standing)?.since
    };
    let end = ends.into_iter().flatten().max().or_else(past);
    end.map(words::day).unwrap_or_default()
}

pub(super) fn link(system: &System<'_>) -> String {
    match system.decision {
        Some(decision) if system.is_one_of_several => LinkStyle::Paths.grant(decision.id),
        None if system.is_one_of_several => {
            LinkStyle::unapproved_use(system.kind, system.id, system.name())
        }
        _ => LinkStyle::Paths.uses(system.kind, system.id),
    }
}
