//! The inventory with its filters.

use std::collections::BTreeSet;

use maud::{Markup, html};

use crate::model::inventory::{System, system_kind};
use crate::pages::links;
use crate::pages::lists::ListPage;
use crate::pages::table::{self, COLUMNS};
use crate::text::{escaped, plural};
use crate::wording::names::Names;
use althing::State;

/// The most values that a filter offers.
const OPTIONS: usize = 50;

const PATH: &str = "/authorizations";

/// Empty values select everything.
pub struct Selection {
    pub words: String,
    pub kind: String,
    pub status: String,
    pub risk: String,
    /// A column, after a minus sign for descending order.
    pub sort: String,
}

fn risk<'a>(system: &'a System<'_>) -> &'a str {
    system.fact(|facts| &facts.risk)
}

fn statuses(system: &System<'_>) -> impl Iterator<Item = &'static str> + use<> {
    [system.status.name()].into_iter().chain(system.flags())
}

impl Selection {
    pub fn link(&self, sort: &str, from: &str) -> String {
        links::query(PATH, self.filter().chain([("sort", sort), ("from", from)]))
    }

    /// The same rows as a download.
    pub fn csv_link(&self) -> String {
        let format = [("lapsed", "true"), ("by", "use"), ("sort", &self.sort)];
        links::query("/inventory.csv", format.into_iter().chain(self.filter()))
    }

    fn filter(&self) -> impl Iterator<Item = (&str, &str)> {
        [
            ("words", self.words.as_str()),
            ("kind", &self.kind),
            ("status", &self.status),
            ("risk", &self.risk),
        ]
        .into_iter()
    }

    pub fn matches(&self, system: &System<'_>) -> bool {
        let is = |wanted: &str, found: &str| wanted.is_empty() || wanted == found;
        let has_words = || {
            let facts = system.approved.stated().chain(system.proposed.stated());
            let text = facts
                .fold(system.id.to_owned(), |text, (_, fact)| text + " " + fact)
                .to_lowercase();
            self.words
                .to_lowercase()
                .split_whitespace()
                .all(|word| text.contains(word))
        };
        is(&self.kind, system_kind(system.kind).name())
            && statuses(system).any(|status| is(&self.status, status))
            && is(&self.risk, risk(system))
            && (self.words.is_empty() || has_words())
    }

    pub fn form(&self, all: &[System<'_>]) -> Markup {
        let select = |name: &str, label: &str, chosen: &str, values: BTreeSet<&str>| {
            html! {
                label {
                    (label)
                    select name=(name) {
                        option value="" { "any" }
                        @for value in values.into_iter().filter(|value| !value.is_empty()).take(OPTIONS) {
                            option value=(value) selected[value == chosen] { (escaped(value)) }
                        }
                    }
                }
            }
        };
        html! {
            form.filters.wide method="get" action=(PATH) aria-label="Filters" autocapitalize="none" {
                label { "Name, owner or purpose" input type="search" name="words" value=(self.words) maxlength="200"; }
                (select("status", "Status", &self.status, all.iter().flat_map(statuses).collect()))
                (select("risk", "Risk class", &self.risk, all.iter().map(risk).collect()))
                (select("kind", "Kind", &self.kind, ["agent", "model"].into()))
                input type="hidden" name="sort" value=(self.sort);
                span.do { button.second type="submit" { "Filter" } }
            }
        }
    }

    pub fn order(&self) -> (&str, bool) {
        let column = self.sort.trim_start_matches('-');
        (
            if column.is_empty() { "name" } else { column },
            self.sort.starts_with('-'),
        )
    }

    fn headings(&self) -> Markup {
        let (sorted, is_descending) = self.order();
        let direction = if is_descending {
            "descending"
        } else {
            "ascending"
        };
        html! {
            @for (column, heading) in COLUMNS {
                @let sign = if column == sorted && !is_descending { "-" } else { "" };
                th scope="col" aria-sort=[(column == sorted).then_some(direction)] {
                    a href=(self.link(&format!("{sign}{column}"), "")) { (heading) }
                }
            }
        }
    }
}

/// What the line below the table says.
pub struct Counts {
    pub all: usize,
    pub matching: usize,
    /// Whether any system has several rows.
    pub has_shared_systems: bool,
    pub includes_use: bool,
}

pub fn page(
    state: &State,
    names: &Names<'_>,
    selection: &Selection,
    form: &Markup,
    list: &ListPage<'_, System<'_>>,
    counts: &Counts,
) -> Markup {
    html! {
        p.propose {
            a href="/propose?kind=authorize-model" { "Propose a model" }
            a href="/propose?kind=authorize-agent" { "Propose an agent" }
            a href="/requests" { "Requests from teams" }
            a href="/inventory/import" { "Import a spreadsheet" }
            a href=(selection.csv_link()) { "Download as CSV" }
        }
        (form)
        div.card {
            (table::table(state, names, list.shown, &selection.headings(), true))
            p.quiet role="status" {
                @if counts.matching < counts.all { (counts.matching) " of " } (plural(counts.all, if counts.has_shared_systems { "use" } else { "system" })) ". "
                @if counts.includes_use { "“Last use” comes from this server's records of the last 90 days." }
                @else { "This server's records are not available to you, so “Last use” is empty." }
            }
        }
        (list.steps("Other systems"))
        p { a href="/grants.csv" { "All approvals as CSV" } @if counts.includes_use { " · " a href="/uses.csv" { "Use by day as CSV" } } }
    }
}
