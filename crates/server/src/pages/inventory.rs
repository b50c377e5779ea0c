//! Models & agents: the inventory, filtered, sorted and cut into pages.

use std::collections::BTreeSet;

use maud::{Markup, html};

use super::content::{ROWS, part};
use super::{Content, PageContent, PageSource, system};
use crate::http::parameters::Parameters;
use althing_views::model::inventory::{System, system_kind, systems};
use althing_views::pages::table::{self, COLUMNS};
use althing_views::pages::{NavItem, links};
use althing_views::text::{escaped, plural};

const PATH: &str = "/authorizations";

/// Empty values select everything.
struct Selection {
    words: String,
    kind: String,
    status: String,
    risk: String,
    /// A column, after a minus sign for descending order.
    sort: String,
}

fn risk<'a>(system: &'a System<'_>) -> &'a str {
    system.fact(|facts| &facts.risk)
}

impl Selection {
    fn link(&self, sort: &str, from: &str) -> String {
        let Self {
            words,
            kind,
            status,
            risk,
            ..
        } = self;
        links::query(
            PATH,
            [
                ("words", words.as_str()),
                ("kind", kind),
                ("status", status),
                ("risk", risk),
                ("sort", sort),
                ("from", from),
            ],
        )
    }

    fn matches(&self, system: &System<'_>) -> bool {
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
            && is(&self.status, system.status.name())
            && is(&self.risk, risk(system))
            && (self.words.is_empty() || has_words())
    }

    fn form(&self, all: &[System<'_>]) -> Markup {
        let select = |name: &str, label: &str, chosen: &str, values: BTreeSet<&str>| {
            html! {
                label {
                    (label)
                    select name=(name) {
                        option value="" { "any" }
                        @for value in values.into_iter().filter(|value| !value.is_empty()).take(ROWS) {
                            option value=(value) selected[value == chosen] { (escaped(value)) }
                        }
                    }
                }
            }
        };
        html! {
            form.filters.wide method="get" action=(PATH) aria-label="Filters" autocapitalize="none" {
                label { "Name, owner or purpose" input type="search" name="words" value=(self.words) maxlength="200"; }
                (select("status", "Status", &self.status, all.iter().map(|system| system.status.name()).collect()))
                (select("risk", "Risk class", &self.risk, all.iter().map(risk).collect()))
                (select("kind", "Kind", &self.kind, ["agent", "model"].into()))
                input type="hidden" name="sort" value=(self.sort);
                span.do { button.second type="submit" { "Filter" } }
            }
        }
    }

    fn order(&self) -> (&str, bool) {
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

pub(super) fn page(source: &PageSource<'_>, parameters: &mut Parameters) -> Content {
    if parameters.has("grant") || parameters.has("subject") {
        return system::page(source, parameters);
    }
    let from = parameters.take::<usize>("from")?.unwrap_or(0);
    let mut take = |name| {
        parameters
            .take::<String>(name)
            .map(Option::unwrap_or_default)
    };
    let selection = Selection {
        words: take("words")?,
        kind: take("kind")?,
        status: take("status")?,
        risk: take("risk")?,
        sort: take("sort")?,
    };
    let uses = source.asker.uses().and_then(Result::ok);
    let mut systems = systems(source.authorizer, uses.as_deref(), source.state.at, None);
    let (all, form) = (systems.len(), selection.form(&systems));
    systems.retain(|system| selection.matches(system));
    let (column, is_descending) = selection.order();
    table::sort(&source.state, &mut systems, column, is_descending);
    let from = from.min(systems.len());
    let shown = &systems[from..systems.len().min(from + ROWS)];
    let body = html! {
        p.propose {
            a href="/propose?kind=authorize-model" { "Propose a model" }
            a href="/propose?kind=authorize-agent" { "Propose an agent" }
            a href="/inventory/import" { "Import a spreadsheet" }
            a href="/inventory.csv?lapsed=true" { "Download as CSV" }
        }
        (form)
        div.card {
            (table::table(&source.names, shown, &selection.headings(), true))
            p.quiet role="status" {
                @if systems.len() < all { (systems.len()) " of " } (plural(all, "system")) ". "
                @if uses.is_some() { "Use comes from this server's records of the last 90 days." }
                @else { "This server's records are not available to you, so use is not shown." }
            }
        }
        (part(shown, (from, systems.len()), |from| selection.link(&selection.sort, from)).steps("Other systems"))
        p { a href="/grants.csv" { "All approvals as CSV" } @if uses.is_some() { " · " a href="/uses.csv" { "Use by day as CSV" } } }
    };
    Ok(PageContent::of(
        NavItem::Authorizations,
        "/v1/authorizations",
        body,
    ))
}
