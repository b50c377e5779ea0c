//! A proposal's effect as markup: the verb's label, the name and the term.

use maud::{Markup, html};

use super::icons::Icon;
use super::parts::said;
use crate::model::outcome::Outcome;
use crate::text::escaped;
use crate::wording::effect::{Effect, Label, Verb};

/// The verb's label. It is grey if the vote has ended without passing.
pub fn verb(verb: Verb, outcome: Outcome) -> Markup {
    let (tone, icon) = match verb {
        Verb::Approve => ("allows", Icon::Approve),
        Verb::Renew => ("allows", Icon::Renew),
        Verb::Continue | Verb::Unfreeze => ("allows", Icon::Continue),
        Verb::Admit => ("allows", Icon::Person),
        Verb::Limit => ("open", Icon::Limit),
        Verb::Replace => ("open", Icon::Renew),
        Verb::Change => ("open", Icon::Document),
        Verb::Revoke => ("bad", Icon::Stop),
        Verb::Freeze => ("bad", Icon::Freeze),
        Verb::Remove => ("bad", Icon::Person),
    };
    let counts = matches!(outcome, Outcome::Open | Outcome::Passed);
    html! { span class={ "verb" @if counts { " " (tone) } } { (icon) (verb.label()) } }
}

/// A name with its tag. With a `link`, the whole row or card around the name is clickable.
pub fn name(label: &Label, link: Option<&str>) -> Markup {
    html! {
        @match link {
            Some(link) => a.name.whole href=(link) { (said(&label.name)) },
            None => span.name { (said(&label.name)) },
        }
        (tag(label))
    }
}

/// The small tag that follows a name, if it needs one.
pub fn tag(label: &Label) -> Markup {
    html! { @if let Some(tag) = &label.tag { " " span.id { (said(tag)) } } }
}

/// The name and the term, above the proposer's title.
pub fn lede(effect: &Effect, link: Option<&str>, proposer: &str, title: &str) -> Markup {
    html! {
        div.lede {
            h4.effect { (name(&effect.label, link)) " " span.term { (escaped(&effect.term)) } }
            p.said { (said(proposer)) ": " q { (said(title)) } }
        }
    }
}

/// The term with every limit.
pub fn sentence(effect: &Effect) -> Markup {
    let sentence = &effect.sentence;
    html! {
        (escaped(&sentence.start))
        @if !sentence.stressed.is_empty() { strong { (escaped(&sentence.stressed)) } }
        (escaped(&sentence.end))
    }
}
