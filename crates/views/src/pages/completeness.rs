//! What the report says about the records themselves: the findings, and what the records have and lack.

use maud::{Markup, html};

use crate::model::integrity::Integrity;
use crate::text::escaped;
use crate::wording::completeness::{coverage, summary};
use crate::wording::findings;
use crate::wording::names::Names;

pub(super) fn findings(integrity: &Integrity, names: &Names<'_>) -> Markup {
    html! {
        @if let Some(error) = &integrity.failure {
            p.notice.bad { strong { "Warning: " } (escaped(&findings::failure(error))) "." }
        }
        @for line in findings::lines(&integrity.findings, &|name| names.system(name)) {
            @if line.is_routine { p.quiet { (escaped(&line.text)) } }
            @else { p.notice.bad { strong { "Warning: " } (escaped(&line.text)) } }
        }
    }
}

pub(super) fn section(integrity: &Integrity) -> Markup {
    html! {
        h3 { "Completeness of the records" }
        @if let Some(account) = &integrity.completeness {
            p { (summary(account)) }
            @if integrity.failure.is_none() && account.records() > 0 {
                p.quiet { "The records verify. " (coverage(account)) " These counts are for the whole log, not only this period." }
            }
        } @else if integrity.failure.is_some() {
            p { "The records can't be counted." }
        } @else {
            p { "This installation has no records." }
        }
    }
}
