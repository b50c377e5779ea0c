//! The inventory as an HTML table, and its sort orders.

use maud::{Markup, html};

use crate::model::facts::CONDITIONS;
use crate::model::facts::SystemFacts;
use crate::model::inventory::{Status, System, short_name, system_kind};
use crate::model::standing::end_of;
use crate::model::subjects::subject_for;
use crate::pages::parts::{badge, said};
use crate::pages::{LinkStyle, links};
use crate::uses::date;
use crate::wording::names::Names;
use crate::wording::words;
use althing::{State, Subject};

/// The columns: the value of `sort`, and the heading.
pub const COLUMNS: [(&str, &str); 8] = [
    ("name", "Name"),
    ("owner", "Owner"),
    ("purpose", "Purpose"),
    ("risk", "Risk class"),
    ("status", "Status"),
    ("approvers", "Approved by"),
    ("review", "Review date"),
    ("used", "Last use"),
];

/// The grants that a row lists, if it links to a page with all of them.
const GRANTS: usize = 3;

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

pub fn status(status: Status) -> Markup {
    let tone = match status {
        Status::Approved => "good",
        Status::Pending | Status::Scheduled | Status::Unknown => "open",
        Status::Expired | Status::Rejected | Status::Lapsed | Status::Withdrawn => "over",
        _ => "bad",
    };
    badge(tone, status.name())
}

/// The table. With `links`, rows lead to their systems, and long texts are cut short.
pub fn table(
    state: &State,
    names: &Names<'_>,
    systems: &[System<'_>],
    headings: &Markup,
    links: bool,
) -> Markup {
    html! {
        div.scroll tabindex="0" role="group" aria-label="Inventory" {
            table.inventory {
                thead { tr { (headings) @if links { th scope="col" { span.unseen { "Action" } } } } }
                tbody { @for system in systems { (row(state, names, system, links)) } }
            }
        }
    }
}

fn row(state: &State, names: &Names<'_>, system: &System<'_>, has_links: bool) -> Markup {
    let text = |text: &str| {
        let line = text.replace('\n', " ");
        match line.char_indices().nth(120).filter(|_| has_links) {
            Some((end, _)) => said(&format!("{}…", &line[..end])),
            None => said(&line),
        }
    };
    let most = if has_links { GRANTS } else { usize::MAX };
    let fact = |label: &str, field: fn(&SystemFacts) -> &String| {
        let (approved, proposed) = (field(&system.approved), field(&system.proposed));
        html! {
            td data-label=(label) {
                @if !approved.is_empty() { (text(approved)) " " }
                @if !proposed.is_empty() && proposed != approved { small.proposed { "proposed: " (text(proposed)) } }
            }
        }
    };
    html! {
        tr {
            th scope="row" {
                @if has_links && system.id.parse::<Subject>().is_ok() {
                    a href=(link(system)) { (text(system.name())) }
                } @else { (text(system.name())) }
                small {
                    (system_kind(system.kind))
                    @if names.is_shared(system.name()) || !subject_for(system.name(), system.kind).is_ok_and(|subject| subject.as_str() == system.id) { " " (said(short_name(system.id))) }
                }
            }
            (fact("Owner", |facts| &facts.owner))
            (fact("Purpose", |facts| &facts.purpose))
            (fact("Risk", |facts| &facts.risk))
            td.terms-of-use {
                (statuses(system))
                @for grant in system.live(state).take(most) {
                    small {
                        " " (text(&words::limits(&grant.terms.scope)))
                        @match end_of(state, grant) { Some(end) => { ", until " time { (date(end)) } }, None => ", no end date" }
                    }
                }
                @if system.grants.len() > most { small { " and " (system.grants.len() - most) " more" } }
                @if !system.approved.conditions.is_empty() { small { " " (CONDITIONS) ": " (text(&system.approved.conditions)) } }
            }
            td data-label="Approved by" { @if system.decision.is_some() { (text(&Vec::from_iter(system.approving().map(|node| names.person(node))).join(", "))) } }
            (fact("Review", |facts| &facts.review_date))
            td data-label="Last use" { @if let Some(day) = system.last_use { time { (date(day)) } @if system.is_one_of_several { small { " in any use" } } } }
            @if has_links {
                td {
                    @if system.status.can_be_stopped() {
                        a.stop href=(links::query("/stop", [("subject", system.id)])) { "Stop" }
                    }
                }
            }
        }
    }
}

/// A row's status, and what needs attention.
pub(crate) fn statuses(system: &System<'_>) -> Markup {
    html! {
        (status(system.status))
        @for flag in system.flags() { " " (badge("bad", flag)) }
    }
}

fn link(system: &System<'_>) -> String {
    match system.decision {
        Some(decision) if system.is_one_of_several => LinkStyle::Paths.grant(decision.id),
        _ => LinkStyle::Paths.uses(system.kind, system.id),
    }
}
