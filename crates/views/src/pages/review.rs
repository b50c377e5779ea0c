//! The page on which the review of a grant begins.

use maud::{Markup, html};

use super::icons::Icon;
use super::{LinkStyle, decision};
use crate::SettledState;
use crate::forms::ProposalForm;
use crate::model::review::{Conclusion, also_revoked, link, outlasts_a_vote, overlapping, rival};
use crate::model::system_uses::Use;
use crate::model::versions::Version;
use crate::text::escaped;
use crate::wording::names::Names;
use crate::wording::words;
use althing::GrantId;

/// The most approvals that a sentence or a list names. A pipeline can leave hundreds.
const SHOWN: usize = 20;

pub fn page(state: &SettledState<'_>, reviewed: &Use, id: GrantId) -> Markup {
    let names = &Names::of(state).for_people();
    let others = also_revoked(state, reviewed, id, state.at);
    let also_limited = overlapping(state, reviewed, id, state.at);
    let approvals = reviewed.approvals(state, state.at);
    let is_version = |id: &GrantId| {
        state
            .grants
            .get(*id)
            .is_some_and(|it| Version::of(&it.terms.scope).is_stated())
    };
    let has_choice = approvals.len() > 1 && approvals.iter().any(is_version);
    let mut kept = approvals.clone();
    kept.retain(|other| *other != id && !others.contains(other));
    let is_about_all = has_choice && others.len() + 1 == approvals.len();

    let open = rival(state, id)
        .map(|vote| vote.id)
        .or_else(|| names.vote_in_the_way(id));
    let ends_first = !outlasts_a_vote(state, id, state.at);
    let is_possible =
        |it: &Conclusion| (open.is_none() && !ends_first) || *it == Conclusion::Withdraw;

    html! {
        p.intro {
            @if is_about_all && !ends_first { "This review is about a use with " (approvals.len()) " approvals. " }
            @else { "This review is about its approval to run " (limits(names, &[id])) ". " }
            a href=(LinkStyle::Paths.grant(id)) { "See its use and history" } "."
        }
        @if let Some(vote) = open {
            p.notice.open {
                "The group is already voting on a change to it. You can continue or limit it once that is decided. "
                "A revocation need not wait. "
                a href=(LinkStyle::Paths.proposal(vote)) { "Go to the open vote" }
            }
        } @else if ends_first && let Some(grant) = state.grants.get(id) {
            p.notice.open {
                "This approval ends before a vote on it would close. To continue or limit it, renew it first. "
                a href=(ProposalForm::renewal(state, id, grant).link()) { "Propose renewal" }
            }
        }
        (decision::facts(&reviewed.facts))
        div.label { h3 { "What should the group decide?" } }
        div.cards #conclusions {
            @for conclusion in Conclusion::ALL.into_iter().filter(is_possible) {
                @let (name, label, effect) = conclusion.words();
                @let is_choice = has_choice && conclusion == Conclusion::Limit;
                article.row {
                    span.symbol { (icon(conclusion)) }
                    div {
                        @if conclusion == Conclusion::Withdraw && !kept.is_empty() {
                            p { "This approval is revoked as soon as a majority agrees. That vote is open for one day." }
                            p { strong { "It stays approved " (limits(names, &kept)) "." } }
                        } @else {
                            p { (effect) }
                        }
                        @if is_choice {
                            (limit_links(state, names, &approvals))
                        } @else if conclusion == Conclusion::Limit && !also_limited.is_empty() {
                            p { strong { "It also ends what is approved " (limits(names, &also_limited)) "." } }
                        }
                        @if conclusion == Conclusion::Withdraw && !others.is_empty() && !is_about_all {
                            p { strong { "It also ends what is approved " (limits(names, &others)) "." } }
                        }
                    }
                    @if !is_choice { a.button href={ (link(id)) "&conclusion=" (name) } { (label) } }
                }
            }
        }
        p.foot { small { "Rejecting a review stops nothing. Only a limit or a revocation that passes does." } }
    }
}

/// No approval is chosen for the member, because a limit on staging would leave production as it is.
fn limit_links(state: &SettledState<'_>, names: &Names<'_>, approvals: &[GrantId]) -> Markup {
    html! {
        p { strong { "Software applies a limit to only one approval. Choose it:" } }
        ul #approvals {
            @for id in approvals.iter().rev().take(SHOWN) {
                @let extent = limits(names, &[*id]);
                li {
                    @if outlasts_a_vote(state, *id, state.at) {
                        a href={ (link(*id)) "&conclusion=limit" } { "Limit it " (extent) }
                    } @else {
                        a href=(link(*id)) { "Renew it first " (extent) }
                    }
                }
            }
        }
    }
}

const fn icon(conclusion: Conclusion) -> Icon {
    match conclusion {
        Conclusion::Continue => Icon::Continue,
        Conclusion::Limit => Icon::Limit,
        Conclusion::Withdraw => Icon::Stop,
    }
}

fn limits(names: &Names<'_>, grants: &[GrantId]) -> String {
    let extent =
        |id: &GrantId| Some(names.extent(*id, &names.state().grants.get(*id)?.terms.scope));
    let older = grants.len().saturating_sub(SHOWN);
    let mut limits = Vec::from_iter(grants[older..].iter().filter_map(extent));
    if older > 0 {
        limits.push(format!("under {older} more"));
    }
    escaped(&words::joined(limits.into_iter(), "and").unwrap_or_default())
}
