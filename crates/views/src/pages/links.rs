//! Links: to anchors of one file, or to paths of a server.

use maud::{Markup, html};

pub use crate::links::{FREEZE_ONLY, LinkStyle, NavItem, freeze, open_stop, query, stop};
pub(super) use crate::links::{
    entry_anchor, evidence_anchor, grant_anchor, node_anchor, proposal_anchor,
};

/// The navigation items. All audit pages share one item, "Audit".
pub(super) fn places(here: Option<NavItem>, links: LinkStyle) -> Markup {
    let is_here = |place: NavItem| {
        here.is_some_and(|here| here == place || (here.is_audit() && place.is_audit()))
    };
    let places = NavItem::ALL.into_iter();
    html! {
        @for place in places.filter(|it| !it.is_audit() || *it == NavItem::Timeline) {
            li { a href=(links.place(place)) aria-current=[is_here(place).then_some("page")] {
                @if place.is_audit() { "Audit" } @else { (place.title()) }
            } }
        }
    }
}

/// The sections of the audit, in a single file.
pub(super) fn audit_pages(links: LinkStyle) -> Markup {
    html! {
        nav.tabs aria-label="Audit" {
            @for place in NavItem::ALL.into_iter().filter(|it| it.is_audit()) { a href=(links.place(place)) { (place.title()) } }
        }
    }
}
