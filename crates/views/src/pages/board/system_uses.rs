//! The sidebar of a use's page: its facts, its approvals, and the other uses of the same system.

use maud::{Markup, html};

use super::system::SystemPage;
use super::{inventory_rows, stop};
use crate::SettledState;
use crate::forms::ProposalForm;
use crate::forms::review::{revocation_of_one, revocation_of_use};
use crate::model::facts::SystemFacts;
use crate::model::inventory::{System, SystemStatus, short_name, system_kind};
use crate::model::review;
use crate::model::standing::end_of;
use crate::model::versions::{Row, Versions};
use crate::pages::{links, parts, table};
use crate::text::{escaped, shortened};
use crate::wording::names::Names;
use crate::wording::words;
use althing::{Grant, GrantId, GrantKind, GrantTerms};

/// The maximum number of other uses or approvals that are listed.
const SHOWN: usize = 10;
/// The longest address that mail servers accept.
const MAX_ADDRESS_CHARS: usize = 254;

pub(super) fn facts(row: &System<'_>) -> Markup {
    let kind = match system_kind(row.kind) {
        GrantKind::Model => "a model",
        _ => "an agent",
    };
    let system =
        html! { div { dt { "System" } dd { (parts::said(short_name(row.id))) ", " (kind) } } };
    let has_proposed = row.proposed.stated().next().is_some();
    html! {
        dl.cards.facts { (stated(&row.approved, row.name())) (system) }
        @if has_proposed {
            div.label { h3 { "Proposed, not approved" } }
            dl.cards.facts { (stated(&row.proposed, "")) }
        }
    }
}

/// The facts, without the name if it is the page's `title`.
fn stated(facts: &SystemFacts, title: &str) -> Markup {
    let mut facts = facts.clone();
    if facts.name == title {
        facts.name.clear();
    }
    facts.risk = words::capitalized(&facts.risk);
    facts.review_date = words::stated_day(&facts.review_date);
    let conditions = std::mem::take(&mut facts.conditions);

    html! {
        @for (label, value) in facts.stated() { div { dt { (label) } dd { (parts::prose(value)) } } }
        @if !conditions.is_empty() {
            div { dt { "Conditions" } dd { (parts::prose(&conditions)) small { "Not enforced by software" } } }
        }
    }
}

pub(super) fn address(page: &SystemPage<'_>) -> Markup {
    let (Some(chosen), Some(addresses)) = (page.chosen, page.addresses) else {
        return Markup::default();
    };

    let summary = match words::listed(addresses.iter().cloned()) {
        Some(addresses) => format!("Mail goes to {addresses}"),
        None => "Add the owner's mail address".to_owned(),
    };

    let form = html! {
        form method="post" action="/authorizations/address" {
            input type="hidden" name="grant" value=(chosen.id);
            label.field {
                "Owner's mail address"
                input type="text" name="address" value=[addresses.last()] maxlength=(MAX_ADDRESS_CHARS) autocapitalize="none";
                small { "For decisions and stops. It stays on this server. Leave it empty to delete it." }
            }
            p { button.button type="submit" { "Save the address" } }
        }
    };

    html! { div.cards #address { (parts::folded(&summary, &form)) } }
}

/// A link renews one approval, so with several the member chooses it. Those that this server depends on come first.
pub(super) fn team_link(names: &Names<'_>, page: &SystemPage<'_>) -> Markup {
    let is_renewable = |row: &&Row<'_>| {
        row.is_live() || (row.version.is_stated() && names.state().grants.stands(row.id))
    };
    let mut rows = Vec::from_iter(page.versions.rows.iter().filter(is_renewable));
    rows.sort_by_key(|row| !row.is_active());

    html! {
        @if page.is_preparer && let Some(chosen) = page.chosen && chosen.is_described() && !chosen.grants.is_empty() {
            form method="post" action="/requests" {
                @if rows.len() > 1 {
                    label.field {
                        "The approval that its team may renew"
                        select name="grant" {
                            @for row in rows.iter().take(SHOWN) {
                                option value=(row.id) { (escaped(&choice(names, &row.grant.terms))) }
                            }
                        }
                    }
                } @else {
                    input type="hidden" name="grant" value=(rows.first().map_or(chosen.id, |row| row.id));
                }
                p { button.button type="submit" { "Create a link for its team" } }
            }
        }
    }
}

fn choice(names: &Names<'_>, terms: &GrantTerms) -> String {
    let label = names.label(terms);
    if label.is_empty() {
        return "Everywhere".to_owned();
    }
    label.to_string()
}

/// The approvals that have not ended, each with what can be proposed about it.
pub(super) fn approvals(state: &SettledState<'_>, names: &Names<'_>, row: &System<'_>) -> Markup {
    if row.grants.is_empty() {
        return Markup::default();
    }

    let are_several = row.grants.len() > 1;
    let grants = row
        .grants
        .iter()
        .filter_map(|(id, status)| Some((*id, state.grants.get(*id)?, *status)));

    html! {
        div.label { h3 { @if are_several { "Its approvals" } @else { "Its approval" } } }
        ul.cards #where {
            @for (id, grant, status) in grants {
                li {
                    p.spread {
                        strong { (escaped(&words::capitalized(&names.extent(id, &grant.terms.scope)))) }
                        @if status != row.status { (table::status(status)) }
                    }
                    small { (words::capitalized(&end(state, grant))) }
                    p.foot {
                        (review_links(state, id))
                        @if let Some(form) = renewal(state, row, id) { a.link href=(form.link()) { "Propose to renew it" } }
                        @if are_several {
                            @if let Some(form) = revocation_of_one(state, names, id, state.at) {
                                a.link href=(form.link()) { "Propose to revoke this approval" }
                            }
                        }
                    }
                }
            }
        }
    }
}

/// The links for a use with versions. They lead to the newest approval that can be reviewed.
pub(super) fn review_of_versions(state: &SettledState<'_>, versions: &Versions<'_>) -> Markup {
    let best = versions
        .live()
        .min_by_key(|row| !review::outlasts_a_vote(state, row.id, state.at));
    html! { @if let Some(row) = best { p.foot { (review_links(state, row.id)) } } }
}

fn review_links(state: &SettledState<'_>, id: GrantId) -> Markup {
    html! {
        a.link href=(review::link(id)) { "Review it" }
        @if review::outlasts_a_vote(state, id, state.at) { a.link href={ "/propose?facts=" (id) } { "Change the facts" } }
    }
}

fn end(state: &SettledState<'_>, grant: &Grant) -> String {
    match end_of(state, grant) {
        Some(end) => format!("until {}", words::moment(end)),
        None => "no end date".to_owned(),
    }
}

pub(super) fn renewal(
    state: &SettledState<'_>,
    row: &System<'_>,
    id: GrantId,
) -> Option<ProposalForm> {
    let form = ProposalForm::renewal(state, id, state.grants.get(id)?);
    Some(form.with_title(format!("Renew {}", shortened(row.name(), 50))))
}

/// The system's uses, without the one that the page is about. Those that are approved come first.
pub(super) fn others(state: &SettledState<'_>, names: &Names<'_>, page: &SystemPage<'_>) -> Markup {
    let own = page.row();
    let is_other = |row: &&System<'_>| own.is_none_or(|own| !std::ptr::eq(own, *row));
    let mut others = Vec::from_iter(page.rows.iter().filter(is_other));
    others.sort_by_key(|row| row.status);

    let heading = match (own, &others[..]) {
        (_, []) => return Markup::default(),
        (None, _) => "Its uses",
        (Some(own), [other]) if own.grants.is_empty() && other.status == SystemStatus::Approved => {
            "Another use is still approved"
        }
        (Some(_), _) => "Other uses of this system",
    };
    let subject = short_name(page.subject.as_str());

    html! {
        div.label { h3 { (heading) } }
        div.cards #uses {
            @for other in others.iter().take(SHOWN) { (other_use(state, other)) }
            @if names.may_have_software() && let Some(overlapping) = own.and_then(|own| overlapping(state, own, &others)) {
                p.soft {
                    "Software can't tell this use from " (parts::said(&overlapping))
                    ", because their limits overlap. It allows both while either is approved."
                }
            }
            @if others.len() > SHOWN {
                p { a href=(links::query("/authorizations", [("words", subject)])) { "All " (page.rows.len()) " uses" } }
            }
        }
    }
}

fn other_use(state: &SettledState<'_>, row: &System<'_>) -> Markup {
    let owner = shortened(row.fact(|facts| &facts.owner), 120);
    let end = row.live(state).last().map(|grant| end(state, grant));
    let details = Vec::from_iter(
        [owner]
            .into_iter()
            .chain(end)
            .filter(|text| !text.is_empty()),
    );
    let name = parts::said(&shortened(row.name(), 120));
    html! {
        div {
            p.spread {
                a.name.whole href=(inventory_rows::link(row)) { (name) }
                span { (table::statuses(row)) }
            }
            small { (parts::said(&details.join(", "))) }
        }
    }
}

/// The names of the other uses whose approvals overlap with this use's current or latest approvals.
fn overlapping(
    state: &SettledState<'_>,
    own: &System<'_>,
    others: &[&System<'_>],
) -> Option<String> {
    let latest = state.grants.get(own.decision?.id)?;
    let scopes = Vec::from_iter(
        own.live(state)
            .chain([latest])
            .map(|grant| &grant.terms.scope),
    );

    let overlaps = |grant: &Grant| {
        scopes
            .iter()
            .any(|scope| scope.overlaps(&grant.terms.scope))
    };

    let found = others
        .iter()
        .filter(|other| other.live(state).any(overlaps));
    words::listed(found.map(|other| shortened(other.name(), 60)))
}

/// The ways to stop this use, or all of them.
pub(super) fn stops(state: &SettledState<'_>, names: &Names<'_>, page: &SystemPage<'_>) -> Markup {
    let Some(system) = page.system.filter(|system| !system.grants.is_empty()) else {
        return Markup::default();
    };
    if page.is_bystander() {
        return Markup::default();
    }

    let own = match page.row().map(|row| &row.grants[..]) {
        Some([(id, _), ..]) if page.is_shared() => revocation_of_use(names, *id, state.at),
        _ => None,
    };
    let what = if page.is_shared() {
        "every use"
    } else if page.lists_several() {
        "every version"
    } else {
        "it"
    };

    html! {
        p.foot {
            // If this use can be stopped, the Stop button is already next to the page's title.
            @if system.status.can_be_stopped() && !page.status().can_be_stopped() {
                a.link.stop href=(stop::link("/stop", page.subject)) { "Stop " (what) }
            }
            @if let Some(form) = own { a.link href=(form.link()) { "Propose to revoke this use" } }
            a.link href=(ProposalForm::revoke(page.kind, page.subject, &[]).link()) { "Propose to revoke " (what) }
        }
    }
}
