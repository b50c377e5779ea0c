//! The parts of a plan that apply only to the reader. Those that apply to every voter are on the vote's card.

use maud::{Markup, html};

use crate::pages::card::Emphasis;
use crate::pages::card::warnings::ranked;
use crate::pages::parts;
use crate::text::escaped;
use crate::wording::names::Names;
use crate::wording::plan::WordedPlan;
use crate::wording::warnings::{Concern, Warnings};

/// The collapsed list of what holds if the proposal passes.
pub fn changes(names: &Names<'_>, plan: &WordedPlan) -> Markup {
    let list = &plan.afterwards;
    let lines = html! {
        @for row in &list.rows {
            p { @if let Some(mark) = row.mark { (mark) " " } (escaped(&row.what)) ": " (escaped(&row.outcome)) }
        }
        @if let Some(others) = list.others(names) { p { (others) } }
        @if list.omitted > 0 { p { "and " (list.omitted) " more" } }
    };
    html! { @if !list.rows.is_empty() { (parts::folded("What changes if it passes", &lines)) } }
}

/// What else the reader's approval would do.
pub fn warnings(plan: &WordedPlan) -> Warnings {
    let mut found = Warnings::default();
    for extra in &plan.also_signs {
        found.add(
            Concern::ExtraSignature,
            [format!("If you approve: {extra}")],
        );
    }
    for warning in plan.warnings.iter().filter(|it| it.vote.is_some()) {
        found.insert(warning.clone());
    }
    found
}

/// The [`warnings`], for a form that has no card.
pub fn if_approved(plan: &WordedPlan) -> Markup {
    ranked(&warnings(plan), Emphasis::Box)
}

/// Why the reader can't approve.
pub fn refused(cause: &str, hint: &str) -> Warnings {
    let mut found = Warnings::default();
    found.add(
        Concern::Refusal,
        [format!("You can't approve this: {cause}; {hint}.")],
    );
    found
}
