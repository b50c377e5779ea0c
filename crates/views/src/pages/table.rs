//! The inventory's sort orders and statuses, and its full table for the report.

use maud::{Markup, html};

use crate::model::conditions::has_conditions;
use crate::model::facts::CONDITIONS;
use crate::model::facts::SystemFacts;
use crate::model::inventory::{DOWN, ReviewProblem, System, SystemStatus, system_kind};
use crate::model::standing::end_of;
use crate::pages::effect;
use crate::pages::icons::Icon;
use crate::pages::parts::{self, said};
use crate::uses::date;
use crate::wording::effect::Label;
use crate::wording::names::Names;
use crate::wording::words;
use althing::State;

const HEADINGS: [&str; 6] = [
    "Name",
    "Owner",
    "Risk class",
    "Status",
    "Review date",
    "Last use",
];

/// Common risk classes, the most severe first. Others sort after them.
const RISKS: [&str; 8] = [
    "prohibited",
    "unacceptable",
    "critical",
    "high",
    "medium",
    "limited",
    "low",
    "minimal",
];

/// Sorts by a column. Empty cells come last in both directions.
pub fn sort(state: &State, systems: &mut [System<'_>], column: &str, is_descending: bool) {
    systems.sort_by_cached_key(|system| {
        let text = match column {
            "owner" => system.fact(|facts| &facts.owner).to_lowercase(),
            "purpose" => system.fact(|facts| &facts.purpose).to_lowercase(),
            "risk" => system.fact(|facts| &facts.risk).to_lowercase(),
            "status" => system.status.name().to_owned(),
            "approvers" => system.approvers(state).join(" "),
            "review" => system.fact(|facts| &facts.review_date).to_owned(),
            "used" => system.last_use.map(date).unwrap_or_default(),
            _ => system.name().to_lowercase(),
        };

        let severity = RISKS
            .iter()
            .position(|risk| column == "risk" && text.starts_with(risk));
        (
            text.is_empty() != is_descending,
            severity.unwrap_or(RISKS.len()),
            text,
        )
    });

    if is_descending {
        systems.reverse();
    }
}

fn look(status: SystemStatus) -> (&'static str, Icon) {
    match status {
        SystemStatus::Approved => ("good", Icon::Passed),
        SystemStatus::Pending => ("allows", Icon::HalfDone),
        SystemStatus::Scheduled => ("allows", Icon::Calendar),
        SystemStatus::Unknown => ("open", Icon::Missing),
        SystemStatus::Unregistered => ("open", Icon::Running),
        SystemStatus::Frozen | SystemStatus::Suspended => ("bad", Icon::Freeze),
        SystemStatus::Blocked => ("bad", Icon::Stop),
        SystemStatus::Revoked | SystemStatus::Expired => ("over", Icon::Stop),
        SystemStatus::Rejected => ("over", Icon::Rejected),
        SystemStatus::Lapsed | SystemStatus::Withdrawn => ("over", Icon::Missing),
    }
}

/// The label that pages show for a status or a flag.
pub(crate) fn status_words(name: &str) -> String {
    if name == SystemStatus::Pending.name() {
        return "Being voted on".to_owned();
    }
    words::capitalized(name)
}

pub fn status(status: SystemStatus) -> Markup {
    let (tone, icon) = look(status);
    parts::marked(tone, icon, &status_words(status.name()))
}

/// A row's status, and what needs attention: "Revoked, may still be running".
pub(crate) fn statuses(system: &System<'_>) -> Markup {
    let (tone, icon) = match system.review_problem {
        _ if system.may_be_running || system.is_down => ("bad", Icon::Warning),
        _ if !system.down_at.is_empty() => ("bad", Icon::Warning),
        Some(ReviewProblem::Failed) => ("bad", Icon::Warning),
        _ if system.is_partly_expired => ("open", Icon::Clock),
        Some(ReviewProblem::Overdue) if system.status == SystemStatus::Approved => {
            ("open", Icon::Clock)
        }
        _ => look(system.status),
    };

    let mut text = match system.status {
        // A new vote is open, but the reader has to act on the one that failed.
        SystemStatus::Pending if system.may_be_running => "Not approved".to_owned(),
        status => status_words(status.name()),
    };
    for flag in system.flags() {
        text += &format!(", {flag}");
        if flag == DOWN
            && let Some(members) = words::listed(system.down_at.iter().cloned())
        {
            let here = if system.is_down { "here and " } else { "" };
            text += &format!(" {here}at {members}");
        }
    }
    if let (SystemStatus::Unregistered, Some(day)) = (system.status, system.last_use) {
        text += &format!(", used {}", words::day(day));
    }

    parts::marked(tone, icon, &text)
}

/// Every fact and approval of each use, without links.
pub(super) fn table(state: &State, names: &Names<'_>, systems: &[System<'_>]) -> Markup {
    let rows = html! { @for system in systems { (row(state, names, system)) } };
    html! { div.register { (parts::table("Inventory", &HEADINGS, &rows)) } }
}

/// Long text gets a line of its own under the name, where it has the width of the page.
fn row(state: &State, names: &Names<'_>, system: &System<'_>) -> Markup {
    let text = |text: &str| said(&words::stated_day(text).replace(['\n', '\t'], " "));
    let fact = |field: fn(&SystemFacts) -> &String| {
        let approved = field(&system.approved);
        let proposed = field(&system.proposed);
        html! {
            @if !approved.is_empty() { (text(approved)) " " }
            @if !proposed.is_empty() && proposed != approved { small { i { "proposed: " (text(proposed)) } } }
        }
    };
    let label = Label::of_use(names, system.kind, system.id, system.name());
    let purpose = fact(|facts| &facts.purpose);
    let conditions = &system.approved.conditions;

    html! {
        tr {
            th scope="row" {
                (effect::name(&label, None))
                small {
                    (system_kind(system.kind))
                    // The id lets an auditor look up the voters, even if the decision is older than the report's
                    // period.
                    @if let Some(decision) = system.decision { ", decision " (decision.id.short()) }
                }
            }
            td { (fact(|facts| &facts.owner)) }
            td { (fact(|facts| &facts.risk)) }
            td {
                (statuses(system))
                @for grant in system.live(state) {
                    small {
                        " " (text(&words::labelled_extent(&names.label(&grant.terms), has_conditions(conditions))))
                        @match end_of(state, grant) { Some(end) => { ", until " (parts::day(end)) }, None => ", no end date" }
                    }
                }
            }
            td { (fact(|facts| &facts.review_date)) }
            td { @if let Some(day) = system.last_use { (parts::day(day)) @if system.is_one_of_several { small { " in any use" } } } }
        }
        @if !purpose.0.is_empty() || !conditions.is_empty() {
            tr.purpose { td colspan=(HEADINGS.len()) {
                (purpose)
                @if !conditions.is_empty() { p { (CONDITIONS) ": " (text(conditions)) } }
            } }
        }
    }
}
