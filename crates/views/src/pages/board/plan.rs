//! The part of a plan that is the reader's own. What holds for every voter is on the vote's card.

use maud::{Markup, html};

use crate::pages::{LinkStyle, parts};
use crate::text::escaped;
use crate::wording::plan::WordedPlan;

/// The folded row with the approvals that gain or lose if it passes.
pub fn changes(plan: &WordedPlan) -> Markup {
    let lines = html! { @for change in &plan.changes { p { (escaped(change)) } } };
    html! { @if !plan.changes.is_empty() { (parts::folded("What changes if it passes", &lines)) } }
}

/// What else the reader's approval would do.
pub fn if_approved(plan: &WordedPlan) -> Markup {
    html! {
        @for extra in &plan.also_signs { p.notice.open { strong { "If you approve: " } (escaped(extra)) } }
        @for (id, warning) in &plan.other_votes {
            p.notice.open { (escaped(warning)) " " a href=(LinkStyle::Paths.proposal(*id)) { "Go to that vote" } }
        }
    }
}

/// Why the reader can't approve.
pub fn refusal(cause: &str, hint: &str) -> Markup {
    html! { p.notice.bad { "You can't approve this: " (escaped(cause)) "; " (escaped(hint)) "." } }
}
