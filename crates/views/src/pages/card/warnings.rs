//! A ballot's warnings. The most important one is shown, and the rest are collapsed.

use maud::{Markup, html};

use crate::pages::LinkStyle;
use crate::text::{escaped, plural};
use crate::wording::warnings::{Concern, Warning, Warnings};

/// How a part of a ballot stands out. Only one part may be a box.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Emphasis {
    Box,
    Plain,
}

pub(crate) fn ranked(warnings: &Warnings, emphasis: Emphasis) -> Markup {
    let all = Vec::from_iter(warnings.iter());
    let Some((first, others)) = all.split_first() else {
        return Markup::default();
    };

    html! {
        div.warnings {
            @match emphasis {
                Emphasis::Box => p class={ "notice" @if let Some(tone) = tone(first.concern) { " " (tone) } } { (words(first)) },
                Emphasis::Plain => p { (words(first)) },
            }
            @if !others.is_empty() {
                details.more {
                    summary { (plural(others.len(), "more warning")) }
                    ul.plain { @for warning in others { li { (words(warning)) } } }
                }
            }
        }
    }
}

const fn tone(concern: Concern) -> Option<&'static str> {
    match concern {
        Concern::Refusal | Concern::NotInEffect => Some("bad"),
        Concern::AlreadyStopped => None,
        _ => Some("open"),
    }
}

fn words(warning: &Warning) -> Markup {
    html! {
        (escaped(&warning.text))
        @if let Some(vote) = warning.vote { " " a href=(LinkStyle::Paths.proposal(vote)) { "Go to that vote" } }
    }
}
