//! The report's section on what the records have and what they lack.

use maud::{Markup, html};

use crate::wording::completeness::{coverage, summary};
use crate::wording::integrity::Integrity;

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
