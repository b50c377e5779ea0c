//! What became of a stop: who has to switch it off.

use maud::{Markup, html};

use crate::model::inventory::MAY_BE_RUNNING;
use crate::model::switch_off::StoppedUse;
use crate::pages::{LinkStyle, links};
use crate::text::escaped;
use crate::wording::names::Names;
use crate::wording::owners;

/// A freeze of everything can leave a thousand uses to switch off. The next appear as these are recorded.
const SHOWN: usize = 10;
pub const MAX_NOTE_CHARS: usize = 500;

pub fn notices(names: &Names<'_>, stops: &[StoppedUse], may_record: bool) -> Markup {
    let mut stops = Vec::from_iter(stops);
    stops.sort_by_key(|stop| !stop.needs_attention());

    html! {
        @for stop in stops.iter().take(SHOWN) {
            div.notice.unenforced.bad[stop.needs_attention()] {
                p { (escaped(&owners::unenforced(names, stop))) }
                @if may_record && stop.needs_attention() { (form(stop)) }
            }
        }
        @if stops.len() > SHOWN {
            @let inventory = links::query("/authorizations", [("status", MAY_BE_RUNNING)]);
            p { "There are " (stops.len() - SHOWN) " more. " a href=(inventory) { "See all that may still be running" } "." }
        }
    }
}

fn form(stop: &StoppedUse) -> Markup {
    html! {
        details.more {
            summary { "Record that it is switched off" }
            form method="post" action={ (LinkStyle::Paths.proposal(stop.decision)) "/switched-off" } {
                input type="hidden" name="use" value=(stop.stopped.id);
                label.field {
                    "Who switched it off, and how do you know?"
                    input type="text" name="note" required maxlength=(MAX_NOTE_CHARS);
                    small { "This stays in the records, with your name." }
                }
                p { button type="submit" { "It is switched off" } }
            }
        }
    }
}
