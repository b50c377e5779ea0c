//! The page on which the review of a grant begins.

use maud::{Markup, html};

use super::icons::Icon;
use super::{LinkStyle, decision};
use crate::SettledState;
use crate::model::conditions::has_conditions;
use crate::model::review::{Conclusion, also_revoked, link, overlapping, rival};
use crate::model::system_uses::Use;
use crate::text::escaped;
use crate::wording::words;
use althing::GrantId;

pub fn page(state: &SettledState<'_>, reviewed: &Use, id: GrantId) -> Markup {
    let others = also_revoked(state, reviewed, id, state.at);
    let also_limited = overlapping(state, reviewed, id, state.at);
    let open = rival(state, id);
    let is_possible = |it: &Conclusion| open.is_none() || *it == Conclusion::Withdraw;

    html! {
        p.intro {
            "This review is about the approval that holds " (limits(state, reviewed, &[id])) ". "
            a href=(LinkStyle::Paths.grant(id)) { "See its use and history" } "."
        }
        @if let Some(vote) = open {
            p.notice.open {
                "The group is already voting on a change to this approval. You can continue or limit it once that is decided. "
                "A revocation need not wait. "
                a href=(LinkStyle::Paths.proposal(vote.id)) { "Go to the open vote" }
            }
        }
        (decision::facts(&reviewed.facts))
        div.label { h3 { "What should the group decide?" } }
        div.cards #conclusions {
            @for conclusion in Conclusion::ALL.into_iter().filter(is_possible) {
                @let (name, label, effect) = conclusion.words();
                article.row {
                    span.symbol { (icon(conclusion)) }
                    div {
                        p { (effect) }
                        @if conclusion == Conclusion::Limit && !also_limited.is_empty() {
                            p { strong { "It also ends what is approved " (limits(state, reviewed, &also_limited)) "." } }
                        }
                        @if conclusion == Conclusion::Withdraw && !others.is_empty() {
                            p { strong { "It also ends what is approved " (limits(state, reviewed, &others)) "." } }
                        }
                    }
                    a.button href={ (link(id)) "&conclusion=" (name) } { (label) }
                }
            }
        }
        p.foot { small { "Rejecting a review stops nothing. Only a limit or a revocation that passes does." } }
    }
}

const fn icon(conclusion: Conclusion) -> Icon {
    match conclusion {
        Conclusion::Continue => Icon::Continue,
        Conclusion::Limit => Icon::Limit,
        Conclusion::Withdraw => Icon::Stop,
    }
}

fn limits(state: &SettledState<'_>, reviewed: &Use, grants: &[GrantId]) -> String {
    let is_conditional = has_conditions(&reviewed.facts.conditions);
    let grants = grants.iter().filter_map(|id| state.grants.get(*id));
    let limits = grants.map(|grant| words::extent(&grant.terms.scope, is_conditional));
    escaped(&words::listed(limits).unwrap_or_default())
}
