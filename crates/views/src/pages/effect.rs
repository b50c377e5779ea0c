//! A proposal's effect as markup: the verb's label, the name and the term.

use maud::{Markup, html};

use super::icons::Icon;
use super::parts::said;
use crate::model::outcome::Outcome;
use crate::text::escaped;
use crate::wording::effect::{Effect, Label, Sentence, Verb};
use crate::wording::version_label::{VersionLabel, VersionName};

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

/// A version's quoted name, each limit as a chip, and the digest.
pub fn label(label: &VersionLabel) -> Markup {
    html! {
        span.release {
            @match &label.name {
                VersionName::None => {},
                VersionName::Passed { title, date } => {
                    q { (said(title)) } " " @if let Some(date) = date { "of " (date) " " }
                },
                VersionName::New { proposed_as: Some(title) } => { "New files, proposed as " q { (said(title)) } " " },
                VersionName::New { proposed_as: None } => "New files ",
            }
            @for limit in &label.limits { span.limit { (said(limit)) } " " }
            @if !label.files.is_empty() { span.digest { span.unseen { "files " } (label.files) } }
        }
    }
}

/// The term, followed by the version's label.
pub fn term(effect: &Effect) -> Markup {
    html! { (escaped(&effect.term)) @if let Some(version) = &effect.version { " " (label(version)) } }
}

/// Whether a proposer's title has to be shown, because the label lacks it.
pub(crate) fn needs_title(effect: &Effect, title: &str) -> bool {
    effect.version.as_ref().and_then(VersionLabel::title) != Some(title)
}

/// The name and the term, above the proposer and their title.
pub(crate) fn lede(effect: &Effect, link: Option<&str>, proposer: &str, title: &str) -> Markup {
    html! {
        div.lede {
            h4.effect { (name(&effect.label, link)) " " span.term { (escaped(&effect.term)) } }
            p.said {
                @if needs_title(effect, title) { (said(proposer)) ": " q { (said(title)) } }
                @else { "From " (said(proposer)) }
            }
        }
    }
}

/// The term with every limit, and the versions that end.
pub fn sentence(effect: &Effect) -> Markup {
    html! {
        (stressed(&effect.sentence.start, &effect.sentence))
        @if let (Verb::Revoke, Some(version)) = (effect.verb, &effect.version) { " " (label(version)) }
        @for (_, version) in &effect.ends { " It ends " (escaped(&version.to_string())) "." }
    }
}

fn stressed(start: &str, sentence: &Sentence) -> Markup {
    html! {
        (escaped(start))
        @if !sentence.stressed.is_empty() { strong { (escaped(&sentence.stressed)) } }
        (escaped(&sentence.end))
    }
}

/// What a vote on a version allows, for how long, and what it ends. `None` for other votes.
pub fn terms(effect: &Effect) -> Option<Markup> {
    let version = effect.version.as_ref()?;
    let period = effect.period.as_ref()?;
    Some(html! {
        dl.allows-what {
            dt { @if effect.has_ended { "Allowed" } @else { "Allows" } } dd { (label(version)) }
            dt { (period.start) } dd { (stressed("", period)) }
            @for (_, version) in &effect.ends { dt { "Ends" } dd { (label(version)) } }
        }
    })
}
