//! The uses on the page of a model or agent that has several.

use maud::{Markup, html};

use crate::SettledState;
use crate::forms::ProposalForm;
use crate::model::facts::SystemFacts;
use crate::model::inventory::{System, short_name};
use crate::model::review;
use crate::model::standing::end_of;
use crate::pages::{decision, links, parts, table};
use crate::text::escaped;
use crate::wording::names::Names;
use crate::wording::words::{self, shortened};
use althing::{Grant, GrantId};

/// The inventory has the rest.
const SHOWN: usize = 10;

/// Every use, or only the one that the `chosen` grant belongs to.
pub(super) fn list(
    state: &SettledState<'_>,
    names: &Names<'_>,
    rows: &[System<'_>],
    chosen: Option<GrantId>,
) -> Markup {
    let chosen = chosen.and_then(|id| names.use_of_grant(id));
    let is_shown = |row: &&System<'_>| match &chosen {
        Some(chosen) => row
            .decision
            .is_some_and(|vote| chosen.grants.contains(&vote.id)),
        None => true,
    };
    let shown = Vec::from_iter(rows.iter().filter(is_shown).take(SHOWN));
    let subject = rows.first().map_or("", |row| short_name(row.id));

    html! {
        div.cards #uses { @for row in &shown { (card(state, names, row)) } }
        @if shown.len() < rows.len() {
            p { a href=(links::query("/authorizations", [("words", subject)])) { "All " (rows.len()) " uses" } }
        }
        h3.label { (parts::said(subject)) ", over all its uses" }
    }
}

fn card(state: &SettledState<'_>, names: &Names<'_>, row: &System<'_>) -> Markup {
    let grant = |id: GrantId| Some((id, state.grants.get(id)?));
    let stated = if row.decision.is_some() {
        &row.approved
    } else {
        &row.proposed
    };
    // The heading has the name.
    let facts = SystemFacts {
        name: String::new(),
        ..stated.clone()
    };
    html! {
        article {
            h3 { (parts::said(row.name())) " " (table::statuses(row)) }
            (decision::facts(&facts))
            @if row.grants.len() > 1 { p.notice.open { "This use has several approvals. To end it, revoke each of them." } }
            @for (id, grant) in row.grants.iter().filter_map(|(id, _)| grant(*id)) {
                p {
                    "Approved " strong { (escaped(&words::limits(&grant.terms.scope))) }
                    @match end_of(state, grant) { Some(end) => { ", until " (parts::utc(end)) "." }, None => ", with no end date." }
                }
                p.propose {
                    a href=(review::link(id)) { "Review it" }
                    a href={ "/propose?facts=" (id) } { "Change the facts" }
                    (renewal(state, row, id, grant))
                    @if let Some(form) = crate::forms::review::revocation_of_use(state, names, id) { a href=(form.link()) { "Propose to revoke this use" } }
                }
            }
            @if row.grants.is_empty() {
                @if let Some((id, grant)) = row.decision.and_then(|vote| grant(vote.id)) { p.propose { (renewal(state, row, id, grant)) } }
            }
        }
    }
}

fn renewal(state: &SettledState<'_>, row: &System<'_>, id: GrantId, grant: &Grant) -> Markup {
    let form = ProposalForm::renewal(state, id, grant)
        .and("title", format!("Renew {}", shortened(row.name(), 50)));
    html! { a href=(form.link()) { "Propose to renew it" } }
}
