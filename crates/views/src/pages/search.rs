//! The search results, with the matching words highlighted.

use maud::{Markup, html};

use super::icons::Icon;
use super::lists::ListPage;
use super::{effect, parts};
use crate::model::outcome::Outcome;
use crate::search::{Hit, excerpt, words_of};
use crate::text::{escaped_part, plural};
use crate::wording::effect::Effect;
use crate::wording::words::capitalized;

/// One page of the `total` results for `text`.
#[must_use]
pub fn results(text: &str, list: &ListPage<'_, Hit>, total: usize) -> Markup {
    let words = words_of(text);
    html! {
        p.soft role="status" {
            @if text.is_empty() { "Search for a system, its owner, a member, a title, a reason or an entry number." }
            @else if total == 0 { "No results for “" (parts::said(text)) "”. Try fewer words, or a part of a word." }
            @else {
                @if list.shown.len() < total { (list.shown.len()) " of " }
                (plural(total, "result")) " for “" (parts::said(text)) "”."
            }
        }
        @if !list.shown.is_empty() {
            div.cards.wide { ol.events #results { @for hit in list.shown { (row(hit, &words)) } } }
        }
        (list.steps("Other results"))
    }
}

fn row(hit: &Hit, words: &str) -> Markup {
    let item = &hit.item;
    let passages = html! {
        @if !item.title.is_empty() { p.soft { q { (marked(&item.title, words)) } } }
        @for (label, passage) in hit.passages(words) { p.soft { (label) ": " (marked(&passage, words)) } }
    };
    html! {
        li {
            @match &hit.decision {
                Some((effect, outcome)) => (decision(&item.link, effect, *outcome, words, &passages)),
                None => {
                    span.verb { @if item.sort == "member" { (Icon::Person) } @else { (Icon::Document) } (capitalized(item.sort)) }
                    div.lede { h3.effect { a.name.whole href=(item.link) { (marked(&item.text, words)) } } (passages) }
                },
            }
        }
    }
}

fn decision(
    link: &str,
    shown: &Effect,
    outcome: Outcome,
    words: &str,
    passages: &Markup,
) -> Markup {
    html! {
        (effect::verb(shown.verb, outcome))
        div.lede {
            h3.effect {
                a.name.whole href=(link) { (marked(&shown.label.name, words)) }
                @if let Some(tag) = &shown.label.tag { " " span.id { (marked(tag, words)) } }
                " " span.term { (effect::term(shown)) }
            }
            (passages)
        }
        p.when { (parts::outcome(outcome)) }
    }
}

/// As [`parts::said`], with the matches of `words` marked. The text is split first, so a search can't match an escape.
fn marked(text: &str, words: &str) -> Markup {
    let mut pieces = Vec::new();
    let mut position = 0;
    for found in excerpt::matches(text, words) {
        pieces.push(html! { (escaped_part(text, position..found.start)) mark { (escaped_part(text, found.clone())) } });
        position = found.end;
    }
    html! { bdi { (parts::join(pieces)) (escaped_part(text, position..text.len())) } }
}
