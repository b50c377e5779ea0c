//! What became of a stop: who has to switch it off, and the proof.

use maud::{Markup, html};

use crate::model::inventory::MAY_BE_RUNNING;
use crate::model::switch_off::StoppedUse;
use crate::pages::{LinkStyle, links};
use crate::text::escaped;
use crate::wording::names::Names;
use crate::wording::owners;
use althing::receipts::confirmation::COVERAGE;
use althing::{LedgerId, ProposalId};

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

/// The download of a stop's proof. While confirmations are arriving, a script reloads the page.
pub fn proof(ledger: LedgerId, stop: ProposalId, has_receipts: bool, is_stopping: bool) -> Markup {
    html! {
        div #proof data-stopping[is_stopping] {
            @if has_receipts {
                form method="post" action={ (LinkStyle::Paths.proposal(stop)) "/receipt" } {
                    p { button.second type="submit" { "Download the proof" } }
                }
                p { small { "It holds the signed votes, and what the members' machines have confirmed. " (COVERAGE) " Anyone can check it with " code.hash { "althing receipt show FILE --group " (ledger) } "." } }
            } @else {
                p { a href="/ledger.zip" { "Download the ledger" } ", which proves the decision, but not that anything stopped." }
            }
        }
    }
}
