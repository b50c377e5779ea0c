//! The row for work that is down or about to stop, on *Today* and on its system's page.

use maud::{Markup, html};

use crate::model::notices::Notice;
use crate::model::sections::Urgency;
use crate::pages::effect;
use crate::pages::icons::Icon;
use crate::pages::parts::said;
use crate::text::escaped;
use crate::wording::names::Names;

/// A row of a `div.cards.alerts`. `more` follows its text.
pub fn row(names: &Names<'_>, notice: &Notice, more: &Markup) -> Markup {
    let Some(grant) = names.state().grants.get(notice.proposal_id) else {
        return Markup::default();
    };
    let is_down = notice.urgency == Urgency::Alarm;
    let label = names.label(&grant.terms);

    html! {
        div.row.interruption {
            @if is_down { span.symbol.bad { (Icon::Warning) } }
            @else { span.symbol.open { (Icon::Clock) } }
            div {
                p.effect {
                    a.name href=(notice.link()) {
                        @if is_down { strong { (said(&notice.headline)) } } @else { (said(&notice.headline)) }
                    }
                    @if !label.is_empty() { " " (effect::label(&label)) }
                }
                p { (escaped(&notice.detail)) }
                (more)
            }
            @for remedy in &notice.remedies {
                div.remedies { a.button.first href=(remedy.link) { (remedy.label) } }
            }
        }
    }
}
