//! Importing a spreadsheet: its columns, and the preview.

use std::collections::BTreeSet;

use maud::{Markup, html};

use crate::model::facts::{FactChange, SystemFacts};
use crate::pages::parts;
use crate::text::{escaped, plural};
use crate::wording::words::{capitalized, shortened, stated_day};
use althing::Subject;

/// The value that chooses no column.
pub const NO_COLUMN: &str = "-";

const LISTED: usize = 50;
/// The maximum number of differences that are listed. More would exceed the page budget.
const MOST_DIFFERENCES: usize = 200;

/// How the spreadsheet is read, and what the reader has entered so far.
pub struct Answers<'a> {
    pub file: &'a str,
    pub sheet: &'a str,
    pub other_sheets: &'a [String],
    /// The heading of each column.
    pub headings: Vec<&'a str>,
    pub fields: Vec<FieldChoice>,
    /// The statuses that the reader has marked as meaning "in use".
    pub in_use: &'a [String],
    pub scope: &'a str,
    pub review_by: &'a str,
}

/// The column that one field is read from.
pub struct FieldChoice {
    pub name: &'static str,
    pub label: &'static str,
    pub column: Option<usize>,
    /// Whether several columns match the field, so that the reader has to choose.
    pub is_unclear: bool,
}

/// What an import would do.
pub struct ImportPreview<'a> {
    pub summary: String,
    pub problems: &'a [String],
    pub skipped: &'a [String],
    pub rows: Vec<PreviewRow<'a>>,
}

/// A row that leads to a proposal.
pub struct PreviewRow<'a> {
    /// Identifies the row and its exact terms in the signing form.
    pub token: String,
    pub subject: &'a Subject,
    pub change: &'static str,
    pub changes: &'a [FactChange],
    pub facts: &'a SystemFacts,
    pub address: Option<&'a str>,
    pub notes: &'a [String],
    pub is_ticked: bool,
}

pub fn page(preview: &Markup) -> Markup {
    html! {
        (preview)
        form.upload.card.slim {
            p { "Choose your spreadsheet as it is: an Excel workbook (.xlsx) or a CSV file, up to 16 MiB. Only a column of names is required." }
            p { "You see a preview first. Import the same file again whenever it changes: only the differences are proposed." }
            p.without-script { "This needs JavaScript." }
            label.field { "Spreadsheet" input type="file"; }
            div role="alert" {}
        }
    }
}

pub fn unreadable(problem: &str) -> Markup {
    html! { p.notice.bad role="alert" { "Nothing was imported: " (parts::prose(problem)) "." } }
}

pub fn unclear_columns(choice: &Answers<'_>, problem: &str) -> Markup {
    html! {
        p.notice.open role="alert" {
            @if !choice.fields.iter().any(|field| field.is_unclear) { "Choose the column that has the systems' names." }
            @else { "Choose below, because " (escaped(problem)) "." }
        }
        (columns(choice, &BTreeSet::new()))
    }
}

pub fn invalid_terms(problem: &str) -> Markup {
    html! { p.notice.bad role="alert" { (parts::prose(problem)) "." } }
}

pub fn unanswered() -> Markup {
    html! {
        p.notice.open #unanswered { "Before this can be signed, say " a href="#terms" { "where the new systems may run" } ", and update the preview." }
    }
}

/// The last step: the rows inside the form that signs them.
pub fn ready(notice: &str, signing: &Markup) -> Markup {
    html! { p.notice.open { (escaped(notice)) } (signing) }
}

pub fn columns(choice: &Answers<'_>, unknown_statuses: &BTreeSet<String>) -> Markup {
    let unknown = unknown_statuses.iter().take(LISTED);
    let statuses = choice
        .in_use
        .iter()
        .map(|value| (value, true))
        .chain(unknown.map(|value| (value, false)));
    // Collapse whitespace, because a browser would change a heading's line breaks. Matching ignores them.
    let one_line = |heading: &str| Vec::from_iter(heading.split_whitespace()).join(" ");

    html! {
        @if !choice.other_sheets.is_empty() {
            form.filters.wide method="get" action="/inventory/import" aria-label="Sheet" {
                input type="hidden" name="file" value=(choice.file);
                label { "Sheet" select name="sheet" {
                    @for sheet in [choice.sheet].into_iter().chain(choice.other_sheets.iter().map(String::as_str)) { option value=(sheet) { (escaped(sheet)) } }
                } }
                span.do { button.second type="submit" { "Read this sheet" } }
            }
        }

        form.card #columns method="get" action="/inventory/import" aria-label="Columns" {
            h3.label { "Your columns" }
            input type="hidden" name="file" value=(choice.file);
            input type="hidden" name="sheet" value=(choice.sheet);

            div.mapping {
                @for field in &choice.fields {
                    label.field { (field.label) select name=(field.name) required[field.is_unclear] {
                        @if field.is_unclear { option value="" { "choose…" } }
                        option value=(NO_COLUMN) { "none" }
                        @for (index, heading) in choice.headings.iter().enumerate().filter(|(_, heading)| !heading.is_empty()).take(200) {
                            @let label = one_line(heading);
                            option value=(label) selected[field.column == Some(index)] { (escaped(&shortened(&label, 60))) }
                        }
                    } }
                }
            }
            @for (status, is_checked) in statuses {
                p { label { input type="checkbox" name="in-use" value=(status) checked[is_checked]; " “" (parts::said(&shortened(status, 60))) "” means in use" } }
            }

            h3.label #terms { "New systems" }
            label.field {
                "Where may they run?"
                input type="text" name="scope" value=(choice.scope) autocapitalize="none" autocorrect="off";
                small { "Limits such as environment=prod, or the word everywhere" }
            }
            label.field {
                "When are they reviewed?"
                input type="text" name="review-by" value=(choice.review_by);
                small { "For rows without a date of their own, such as 31 March 2027 or in six months" }
            }
            p { button.second type="submit" { "Update the preview" } }
        }
    }
}

pub fn preview(preview: &ImportPreview<'_>, last_step: &Markup) -> Markup {
    html! {
        div.card #preview-rows {
            p.lead #plan { (preview.summary) }
            @for (notes, what, is_open) in [(preview.problems, "could not be read", true), (preview.skipped, "left out", false)] {
                @if !notes.is_empty() {
                    details.more open[is_open && notes.len() <= 10] {
                        summary { (plural(notes.len(), "row")) " " (what) }
                        ul.plain { @for note in notes.iter().take(LISTED) { li { (escaped(note)) } } }
                        @if notes.len() > LISTED { p { "and " (notes.len() - LISTED) " more" } }
                    }
                }
            }
            (last_step)
        }
    }
}

/// The uses about which the spreadsheet and the board disagree, each with the path of its page.
pub fn differences(heading: &str, uses: &[(String, String)]) -> Markup {
    html! {
        @if !uses.is_empty() {
            details.more data-differences open[uses.len() <= 10] {
                summary { (heading) " (" (uses.len()) ")" }
                ul.plain {
                    @for (text, path) in uses.iter().take(MOST_DIFFERENCES) { li { a href=(path) { (escaped(text)) } } }
                }
                @if uses.len() > MOST_DIFFERENCES { p { "and " (uses.len() - MOST_DIFFERENCES) " more" } }
            }
        }
    }
}

/// The last step of an import that has no proposals to sign: a form that saves the spreadsheet's mail addresses.
pub fn only_addresses(path: &str, count: usize) -> Markup {
    html! {
        @if count > 0 {
            form method="post" action=(path) {
                p { "The spreadsheet has mail addresses for " (plural(count, "use")) ". They stay on this server, and need no vote." }
                p { button type="submit" { "Save the addresses" } }
            }
        }
    }
}

/// The rows without checkboxes, for a preview that can't be signed yet.
pub fn rows(preview: &ImportPreview<'_>) -> Markup {
    list(
        preview,
        |row| html! { span.name { (parts::said(&row.facts.name)) } },
    )
}

/// The rows as fields of the form that signs them. A row that is unticked is not sent, and so not proposed.
pub fn rows_to_tick(preview: &ImportPreview<'_>) -> Markup {
    let rows = list(preview, |row| {
        html! { label.name { input type="checkbox" name="row" value=(row.token) checked[row.is_ticked]; " " (parts::said(&row.facts.name)) } }
    });
    html! { p { "Only ticked rows are proposed. Untick any that is not a system." } (rows) }
}

fn list(preview: &ImportPreview<'_>, name: impl Fn(&PreviewRow<'_>) -> Markup) -> Markup {
    html! {
        ul.cards aria-label="Proposals" {
            @for row in &preview.rows {
                li {
                    div.spread { (name(row)) span.verb { (capitalized(row.change)) } }
                    div.soft { (escaped(&facts_in_a_line(row))) }
                    @for change in row.changes { div { (escaped(&change.to_string())) } }
                    @for note in row.notes { p.objection { (escaped(&capitalized(note))) "." } }
                }
            }
        }
        details.terms {
            summary { "Identifiers" }
            ul.plain { @for row in &preview.rows { li { code { (row.subject) } } } }
        }
    }
}

fn facts_in_a_line(row: &PreviewRow<'_>) -> String {
    let facts = row.facts;
    let parts = [
        ("", facts.owner.as_str()),
        ("", row.address.unwrap_or_default()),
        ("", &facts.purpose),
        ("Risk: ", &facts.risk),
        ("Review: ", &stated_day(&facts.review_date)),
    ];
    let stated = parts.iter().filter(|(_, text)| !text.is_empty());
    Vec::from_iter(stated.map(|(label, text)| format!("{label}{}", shortened(text, 80))))
        .join(" · ")
}

pub fn signing_fields(rows: &Markup) -> Markup {
    html! {
        (rows)
        p { label { input type="checkbox" name="approve" checked; " Also vote for them" } }
    }
}
