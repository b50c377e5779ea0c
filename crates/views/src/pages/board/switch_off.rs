//! Stops that no software enforces, and who has to switch the system off.

use maud::{Markup, html};

use crate::model::inventory::MAY_BE_RUNNING;
use crate::model::switch_off::StoppedUse;
use crate::pages::icons::Icon;
use crate::pages::{LinkStyle, links, parts};
use crate::text::{escaped, shortened};
use crate::wording::names::Names;
use crate::wording::{endings, owners};

/// The maximum number of notices. A freeze of everything can leave a thousand uses to switch off, so the rest appear as
/// these are recorded as off.
const SHOWN: usize = 10;
pub const MAX_NOTE_CHARS: usize = 500;

/// The page of the use that has ended.
pub fn link(stop: &StoppedUse) -> String {
    let found = &stop.stopped;
    if found.grants.is_empty() {
        return LinkStyle::unapproved_use(stop.kind(), found.subject.as_str(), found.name());
    }
    LinkStyle::Paths.grant(found.id)
}

pub fn notices(names: &Names<'_>, stops: &[StoppedUse], may_record: bool) -> Markup {
    let mut stops = Vec::from_iter(stops);
    stops.sort_by_cached_key(|stop| !stop.needs_attention());

    html! {
        @for stop in stops.iter().take(SHOWN) {
            (notice(names, stop, Some(&names.grant(stop.stopped.id)), may_record))
        }
        @if stops.len() > SHOWN {
            @let inventory = links::query("/authorizations", [("status", MAY_BE_RUNNING)]);
            p { "There are " (stops.len() - SHOWN) " more. " a href=(inventory) { "See all that may still be running" } "." }
        }
    }
}

/// The notice for one stopped use. Pass its `name` unless the notice is on the use's own page.
pub(super) fn notice(
    names: &Names<'_>,
    stop: &StoppedUse,
    name: Option<&str>,
    may_record: bool,
) -> Markup {
    if !stop.needs_attention() {
        return html! { p.notice { (escaped(&owners::unenforced(names, stop))) } };
    }

    let owner = shortened(&stop.stopped.facts.owner, 120);
    let text = html! {
        @if let Some(name) = name { b { (parts::said(name)) } br; }
        (endings::label(stop.cause)) " on " (parts::utc(stop.decided_at))
        @if stop.stopped.grants.is_empty() { ". It was already in use, and has no approval." }
        @else { ", but no software is known to enforce that." }
        br;
        @if owner.is_empty() { "No owner is on record. Ask the people who run it to switch it off." }
        @else { "Ask its owner, " b { (parts::said(&owner)) } ", to switch it off." }
        @if stop.is_owner_untold { (owners::OWNER_UNTOLD) }
    };

    html! {
        div.cards.alerts {
            (parts::state("bad", Icon::Warning, "May still be running", &text))
            @if may_record { (form(stop)) }
        }
    }
}

fn form(stop: &StoppedUse) -> Markup {
    html! {
        form.unenforced method="post" action={ (LinkStyle::Paths.proposal(stop.decision)) "/switched-off" } {
            input type="hidden" name="use" value=(stop.stopped.id);
            label.field {
                "Who switched it off, and how do you know?"
                input type="text" name="note" required maxlength=(MAX_NOTE_CHARS);
            }
            button.button.first type="submit" { "Record that it is off" }
            small { "This stays in the records, with your name. It counts as your word, not as proof." }
        }
    }
}
