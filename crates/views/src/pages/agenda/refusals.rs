//! The requests that this installation has refused lately.

use maud::{Markup, html};

use crate::forms::ProposalForm;
use crate::model::refusals::{RefusedRequests, Remedy};
use crate::pages::{LinkStyle, parts};
use crate::text::escaped;
use crate::wording::names::Names;
use crate::wording::refusals;
use althing::GrantKind;

pub(super) fn list(names: &Names<'_>, all: &[RefusedRequests]) -> Markup {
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

fn remedy(refusal: &RefusedRequests) -> Markup {
    let (label, link) = match &refusal.remedy {
        Remedy::Vote(id) => ("Go to the vote", LinkStyle::Paths.proposal(*id)),
        Remedy::Propose(limits) => {
            let form = ProposalForm::allow(GrantKind::Model, &refusal.subject, limits);
            ("Propose to allow it", form.link())
        }
        _ => return Markup::default(),
    };
    html! { p { a.link href=(link) { (label) } } }
}
