//! Everything that needs someone's attention: `althing status` as a page.

use maud::{Markup, html};

use super::links::{LinkStyle, NavItem};
use super::{parts, uses};
use crate::forms::ProposalForm;
use crate::model::refusals::{Refusal, Remedy};
use crate::model::sections::Section;
use crate::status::{NOTHING_WAITS, StatusItem, StatusSection, StatusSubject, StatusView};
use crate::text::{distance, escaped};
use crate::wording::names::Names;
use crate::wording::refusals;
use althing::{GrantKind, Timestamp};

/// The maximum number of items in a section. A link leads to the page that lists them all.
const MOST: usize = 20;

/// The page.
#[must_use]
pub fn page(status: &StatusView, links: LinkStyle) -> Markup {
    let sections = status.sections();
    html! {
        @if sections.is_empty() { p { (NOTHING_WAITS) } }
        @for section in &sections {
            h3.label { (section.title) @if [StatusSection::UNAUTHORIZED, Section::Decided.heading()].contains(&section.title) { " (last 30 days)" } }
            @if section.title == StatusSection::UNAUTHORIZED { (uses::denied(status.at, &status.unauthorized)) }
            (list(section, status.at, links))
        }
    }
}

/// What this installation has refused lately.
pub(super) fn refused(names: &Names<'_>, all: &[Refusal]) -> Markup {
    html! {
        @if !all.is_empty() {
            h3.label { (refusals::heading()) }
            ul.cards #refused {
                @for refusal in all {
                    li {
                        p { strong { (refusals::request(names.state(), refusal)) } }
                        small {
                            (refusals::how_often(refusal)) ", last on " (parts::utc(refusal.last_at)) ". "
                            (escaped(&refusals::remarks(names, refusal).join(" ")))
                        }
                        (remedy(refusal))
                    }
                }
            }
        }
    }
}

fn remedy(refusal: &Refusal) -> Markup {
    let (label, link) = match &refusal.remedy {
        Remedy::Vote(id) => ("Go to the vote", LinkStyle::Paths.proposal(*id)),
        Remedy::Propose(limits) => {
            let form = ProposalForm::allow(GrantKind::Model, &refusal.subject);
            (
                "Propose to allow it",
                form.and("scope", limits.join("\n")).link(),
            )
        }
        _ => return Markup::default(),
    };
    html! { p { a.link href=(link) { (label) } } }
}

fn list(section: &StatusSection, now: Timestamp, links: LinkStyle) -> Markup {
    let rest = section.items.len().saturating_sub(MOST);
    html! {
        ul.due.urgent[section.is_urgent] {
            @for item in section.items.iter().take(MOST) { li { (self::item(item, now, links)) } }
            @if let (Some(item), true) = (section.items.last(), rest > 0) {
                li { a href=(all(item, links)) { (rest) " more" } }
            }
        }
    }
}

fn item(item: &StatusItem, now: Timestamp, links: LinkStyle) -> Markup {
    html! {
        @if let Some(status) = item.time.and_then(|(what, _)| what.parse().ok()) { (parts::status(status)) " " }
        a href=(item.subject.link(links)) { (escaped(&item.sentence)) }
        p { @if let Some((what, at)) = item.time { (what) " " (parts::utc(at)) ", " (distance(now, at)) ". " }
            (escaped(&item.remark)) }
        (parts::proposable(item.remedy.as_slice(), links))
    }
}

/// The URL of the page that lists all items of this kind.
fn all(item: &StatusItem, links: LinkStyle) -> String {
    links.place(match &item.subject {
        StatusSubject::Proposal(_) => NavItem::Proposals,
        StatusSubject::Grant(_) | StatusSubject::Uses(..) => NavItem::Authorizations,
        StatusSubject::Evidence(_) => NavItem::Evidence,
    })
}
