//! *Today* in an exported file, which has no reader and no buttons.

use maud::{Markup, html};

use crate::SettledState;
use crate::model::outcome::Outcome;
use crate::model::sections::{List, Section};
use crate::pages::{LinkStyle, NavItem, parts};
use crate::status::{NOTHING_WAITS, SharedAgenda, SharedItem};
use crate::text::{distance, escaped};
use crate::wording::names::Names;

const LINKS: LinkStyle = LinkStyle::Anchors;
/// The maximum number of items in a list. A link leads to the page that lists them all.
const MOST: usize = 20;

pub(crate) fn page(state: &SettledState<'_>) -> Markup {
    let names = Names::of(state);
    let agenda = SharedAgenda::of_ledger(state, &names);
    let lists = agenda.lists(state);
    html! {
        @if lists.is_empty() { p { (NOTHING_WAITS) } }
        @for one in &lists { (list(state, &names, one)) }
    }
}

fn list(state: &SettledState<'_>, names: &Names<'_>, list: &List<SharedItem<'_>>) -> Markup {
    let is_urgent = list.section <= Section::Unauthorized;
    html! {
        h3.label { (list.heading) @if list.section == Section::Decided { " (last 30 days)" } }
        ul.due.urgent[is_urgent] {
            @for item in list.items.iter().take(MOST) { (row(state, names, *item)) }
            @if let Some(next) = list.items.get(MOST) {
                li { a href=(LINKS.place(page_of(*next))) { (list.items.len() - MOST) " more" } }
            }
        }
    }
}

fn row(state: &SettledState<'_>, names: &Names<'_>, item: SharedItem<'_>) -> Markup {
    let worded = item.worded(state, names);
    html! {
        li {
            @if let SharedItem::Decided(vote, _) = item { (parts::outcome(Outcome::of(vote))) " " }
            a href=(worded.subject.link(LINKS)) { (escaped(&worded.sentence)) }
            p { (worded.label) " " (parts::utc(worded.at)) ", " (distance(state.at, worded.at)) ". " (escaped(&worded.remark)) }
        }
    }
}

/// The page that lists all items of this kind.
fn page_of(item: SharedItem<'_>) -> NavItem {
    match item {
        SharedItem::Notice(notice) if notice.topic.is_about_grant() => NavItem::Authorizations,
        SharedItem::Notice(_) | SharedItem::Decided(..) => NavItem::Proposals,
        SharedItem::Conflict(_) => NavItem::Evidence,
        SharedItem::Unauthorized(_) => NavItem::Authorizations,
    }
}
