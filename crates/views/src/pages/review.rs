//! The page on which the review of a grant begins.

use maud::{Markup, html};

use super::{LinkStyle, decision};
use crate::model::register::approved_facts;
use crate::model::review::{Conclusion, link};
use crate::text::escaped;
use crate::wording::words;
use althing::{Grant, GrantId, State};

pub fn page(state: &State, id: GrantId, grant: &Grant) -> Markup {
    html! {
        p.lead {
            "Today it is approved " (escaped(&words::limits(&grant.terms.scope))) ". "
            a href=(LinkStyle::Paths.grant(id)) { "See its use and history" } "."
        }
        (decision::facts(&approved_facts(state, id)))
        h3.label { "What should the group decide?" }
        (choices(id))
        p.quiet { "Rejecting a review stops nothing. Only a limit or a revocation that passes does." }
    }
}

/// The three conclusions, to choose one.
fn choices(grant: GrantId) -> Markup {
    html! {
        div.cards.wide #conclusions {
            @for conclusion in Conclusion::ALL {
                @let (name, label, effect) = conclusion.words();
                article { div.standing {
                    p { (effect) }
                    a.button href={ (link(grant)) "&conclusion=" (name) } { (label) }
                } }
            }
        }
    }
}
