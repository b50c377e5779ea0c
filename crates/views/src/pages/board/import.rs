//! Importing a spreadsheet: its columns, and the preview.

use maud::{Markup, html};

use crate::model::columns::{Field, Mapping, Register};
use crate::model::import::{ImportPlan, ImportTerms};
use crate::pages::parts;
use crate::text::{escaped, plural};
use crate::wording::words::shortened;

/// The value that chooses no column.
pub const NO_COLUMN: &str = "-";

const LISTED: usize = 50;

/// What the reader has entered so far.
pub struct Answers<'a> {
    pub file: &'a str,
    pub mapping: &'a Mapping,
    pub scope: &'a str,
    pub review_by: &'a str,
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

pub fn unclear_columns(choice: &Answers<'_>, register: &Register, problem: &str) -> Markup {
    html! {
        p.notice.open role="alert" {
            @if register.header.unclear.is_empty() { "Choose the column that has the systems' names." }
            @else { "Choose below, because " (escaped(problem)) "." }
        }
        (columns(choice, register, None))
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

pub fn ready(plan: &ImportPlan, terms: &ImportTerms, signing: &Markup) -> Markup {
    html! { p.notice.open { (escaped(&plan.notice(terms))) } (signing) }
}

pub fn columns(choice: &Answers<'_>, register: &Register, plan: Option<&ImportPlan>) -> Markup {
    let unknown = plan
        .into_iter()
        .flat_map(|plan| &plan.unknown_statuses)
        .take(LISTED);
    let statuses = choice
        .mapping
        .in_use
        .iter()
        .map(|value| (value, true))
        .chain(unknown.map(|value| (value, false)));
    // A browser would change a heading's line breaks, and matching ignores them.
    let one_line = |heading: &str| Vec::from_iter(heading.split_whitespace()).join(" ");
    html! {
        @if !register.other_sheets.is_empty() {
            form.filters.wide method="get" action="/inventory/import" aria-label="Sheet" {
                input type="hidden" name="file" value=(choice.file);
                label { "Sheet" select name="sheet" {
                    @for sheet in [&register.sheet].into_iter().chain(&register.other_sheets) { option value=(sheet) { (escaped(sheet)) } }
                } }
                span.do { button.second type="submit" { "Read this sheet" } }
            }
        }
        form.card #columns method="get" action="/inventory/import" aria-label="Columns" {
            h3.label { "Your columns" }
            input type="hidden" name="file" value=(choice.file);
            input type="hidden" name="sheet" value=(register.sheet);
            div.mapping {
                @for field in Field::ALL {
                    @let is_unclear = register.header.unclear.contains_key(&field);
                    label.field { (field.label()) select name=(field.name()) required[is_unclear] {
                        @if is_unclear { option value="" { "choose…" } }
                        option value=(NO_COLUMN) { "none" }
                        @for (index, heading) in register.header.headings.iter().enumerate().filter(|(_, heading)| !heading.label.is_empty()).take(200) {
                            @let label = one_line(&heading.label);
                            option value=(label) selected[register.header.positions.get(&field) == Some(&index)] { (escaped(&shortened(&label, 60))) }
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
                small { "For rows without a review date of their own" }
            }
            p { button.second type="submit" { "Update the preview" } }
        }
    }
}

pub fn preview(plan: &ImportPlan, last_step: &Markup) -> Markup {
    let rows = html! {
        @for row in &plan.today {
            @let facts = &row.facts;
            tr {
                th scope="row" { (parts::said(&facts.name)) details.terms { summary { "Identifier" } code.hash { (row.subject) } } }
                td { (row.change.name()) @for change in &row.changes { br; small { (escaped(&change.to_string())) } } }
                @for cell in [&facts.owner, &facts.purpose, &facts.risk, &facts.review_date] { td { (escaped(&shortened(cell, 80))) } }
            }
        }
    };
    html! {
        div.card #preview-rows {
            p.lead #plan { (plan.summary()) }
            @for (notes, what, is_open) in [(&plan.problems, "could not be read", true), (&plan.skipped, "left out", false)] {
                @if !notes.is_empty() {
                    details.more open[is_open && notes.len() <= 10] {
                        summary { (plural(notes.len(), "row")) " " (what) }
                        ul.plain { @for note in notes.iter().take(LISTED) { li { (escaped(note)) } } }
                        @if notes.len() > LISTED { p { "and " (notes.len() - LISTED) " more" } }
                    }
                }
            }
            @if !plan.today.is_empty() {
                (parts::table("Proposals", &["Name", "Change", "Owner", "Purpose", "Risk class", "Review date"], &rows))
                (last_step)
            }
        }
    }
}

pub fn row_fields(tokens: impl Iterator<Item = String>) -> Markup {
    html! { @for token in tokens { input type="hidden" name="row" value=(token); } }
}

pub fn signing_fields(rows: &Markup, server_signs: bool) -> Markup {
    html! {
        @if server_signs { (rows) }
        p { label { input type="checkbox" name="approve" checked; " Also vote for them" } }
    }
}
