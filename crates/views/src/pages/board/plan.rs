//! The part of a plan that is the reader's own. What holds for every voter is on the vote's card.

use maud::{Markup, html};

use crate::text::escaped;
use crate::wording::plan::WordedPlan;

/// What the reader's approval would do.
pub fn if_approved(plan: &WordedPlan) -> Markup {
    html! {
        @if !plan.changes.is_empty() {
            p.soft { "If it passes:" @for change in &plan.changes { br; (escaped(change)) } }
        }
        @for extra in &plan.also_signs { p.notice.open { strong { "If you approve: " } (escaped(extra)) } }
        @for vote in &plan.other_votes { p.notice.open { (escaped(vote)) } }
    }
}

/// Why the reader can't approve.
pub fn refusal(cause: &str, hint: &str) -> Markup {
    html! { p.notice.bad { "You can't approve this: " (escaped(cause)) "; " (escaped(hint)) "." } }
}
