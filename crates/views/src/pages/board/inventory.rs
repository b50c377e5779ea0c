//! The inventory with its filters.

use std::collections::BTreeSet;

use maud::{Markup, html};

use super::inventory_rows::{self, COLUMNS, InventorySection};
use crate::SettledState;
use crate::model::inventory::{MAY_BE_RUNNING, ReviewProblem, System, SystemStatus, system_kind};
use crate::pages::icons::Icon;
use crate::pages::lists::ListPage;
use crate::pages::table::status_words;
use crate::pages::{links, parts};
use crate::search;
use crate::text::{escaped, plural};
use crate::wording::names::Names;

/// The maximum number of values that a filter offers.
const OPTIONS: usize = 50;

const PATH: &str = "/authorizations";

/// The reader's filters and sort order. An empty filter matches everything.
pub struct Selection {
    pub words: String,
    pub kind: String,
    pub status: String,
    pub risk: String,
    /// The column to sort by, prefixed with a minus sign for descending order.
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

    /// The URL that downloads the selected rows as CSV.
    pub(crate) fn csv_link(&self) -> String {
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
            let words = search::words_of(&self.words);
            let id = search::identifier(system.id, &words);
            let text = facts.fold(id.to_owned(), |text, (_, fact)| text + " " + fact);
            search::has_all(&text, &words)
        };

        is(&self.kind, system_kind(system.kind).name())
            && statuses(system).any(|status| is(&self.status, status))
            && is(&self.risk, risk(system))
            && (self.words.trim().is_empty() || has_words())
    }

    /// The tiles that count common statuses and link to their filters, followed by the filter form.
    pub fn filters(&self, all: &[System<'_>]) -> Markup {
        let select = |name: &str, label: &str, chosen: &str, values: BTreeSet<&str>| {
            html! {
                label.box {
                    select name=(name) aria-label=(label) {
                        option value="" { (label) }
                        @for value in values.into_iter().filter(|value| !value.is_empty()).take(OPTIONS) {
                            option value=(value) selected[value == chosen] { (escaped(&status_words(value))) }
                        }
                    }
                    (Icon::Chevron)
                }
            }
        };

        html! {
            (self.counts(all))

            form.filters method="get" action=(PATH) aria-label="Filters" autocapitalize="none" {
                label.box {
                    (Icon::Search)
                    input type="search" name="words" value=(self.words) maxlength="200" aria-label="Name, owner or purpose" placeholder="Name, owner or purpose";
                }
                (select("status", "Status", &self.status, all.iter().flat_map(statuses).collect()))
                (select("risk", "Risk", &self.risk, all.iter().map(risk).collect()))
                (select("kind", "Kind", &self.kind, ["agent", "model"].into()))
                input type="hidden" name="sort" value=(self.sort);
                button.button type="submit" { "Filter" }
            }
        }
    }

    fn counts(&self, all: &[System<'_>]) -> Markup {
        let counted = [
            ("over", SystemStatus::Approved.name()),
            ("bad", MAY_BE_RUNNING),
            ("bad", SystemStatus::Frozen.name()),
            ("open", ReviewProblem::Overdue.name()),
            ("open", SystemStatus::Unregistered.name()),
            ("over", SystemStatus::Pending.name()),
        ];

        let tile = |tone: &str, status: &str, count: usize, label: &str| {
            html! {
                a class=(tone) href=(links::query(PATH, [("status", status)])) aria-current=[(self.status == status).then_some("true")] {
                    span.figure { (count) } " " span.soft { (label) }
                }
            }
        };

        html! {
            nav.cards.counts aria-label="Status" {
                (tile("over", "", all.len(), "All uses"))
                @for (tone, status) in counted {
                    @let count = all.iter().flat_map(statuses).filter(|found| *found == status).count();
                    @if count > 0 || status == SystemStatus::Approved.name() { (tile(tone, status, count, &status_words(status))) }
                }
            }
        }
    }

    /// Whether the rows are shown in [groups](Group), which they are unless the reader has chosen a sort order.
    pub fn is_grouped(&self) -> bool {
        self.sort.is_empty()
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
                @let is_sorted = column == Some(sorted) && !self.is_grouped();
                th scope="col" aria-sort=[is_sorted.then_some(direction)] {
                    @let sign = if is_sorted && !is_descending { "-" } else { "" };
                    @match column {
                        Some(column) => a href=(self.link(&format!("{sign}{column}"), "")) { (heading) },
                        None => (heading),
                    }
                }
            }
            th scope="col" { span.unseen { "Action" } }
        }
    }
}

pub struct Inventory<'a> {
    pub state: &'a SettledState<'a>,
    pub names: &'a Names<'a>,
    pub selection: &'a Selection,
    /// See [`Selection::filters`].
    pub filters: Markup,
    /// The number of uses.
    pub all: usize,
    /// The uses that the selection matches, on all pages.
    pub matching: &'a [System<'a>],
    /// Whether the reader may see this server's records of use.
    pub includes_use: bool,
}

impl Inventory<'_> {
    /// The page, with its own title.
    pub fn page(&self, list: &ListPage<'_, System<'_>>) -> Markup {
        let buttons = html! {
            p.propose {
                a.button href="/propose" { (Icon::Plus) span { "Propose" span.extra { " a system" } } }
                a.button href="/inventory/import" { (Icon::Upload) span { "Import" span.extra { " a spreadsheet" } } }
                a.button href="/requests" { span { "Requests" span.extra { " from teams" } } }
            }
        };

        html! {
            (parts::title("Inventory", &buttons))
            (self.filters)
            @if !list.shown.is_empty() { (self.table(list.shown)) }

            p.foot {
                small role="status" {
                    @if self.matching.len() < self.all { (self.matching.len()) " of " } (plural(self.all, "use")) ". "
                    "Facts in " i { "italics" } " were proposed, and are not approved."
                    @if !self.includes_use { " This server's records are not available to you, so systems that were never proposed are missing." }
                }
                a.link href=(self.selection.csv_link()) { (Icon::Download) "Download as CSV" }
                a.link href="/grants.csv" { "All approvals as CSV" }
                @if self.includes_use { a.link href="/uses.csv" { "Use by day as CSV" } }
            }
            (list.steps("Other systems"))
        }
    }

    fn table(&self, shown: &[System<'_>]) -> Markup {
        let group = |system: &System<'_>| {
            self.selection
                .is_grouped()
                .then(|| InventorySection::of(system))
        };
        html! {
            div.cards { table.inventory {
                thead { tr { (self.selection.headings()) } }
                @for systems in shown.chunk_by(|one, other| group(one) == group(other)) {
                    tbody {
                        @if let Some(group) = group(&systems[0]) {
                            @let count = self.matching.iter().filter(|system| InventorySection::of(system) == group).count();
                            tr.group { th colspan=(COLUMNS.len() + 1) scope="rowgroup" { (group.heading()) " " span.count { (count) } } }
                        }
                        @for system in systems { (inventory_rows::row(self.state, self.names, system)) }
                    }
                }
            } }
        }
    }
}
