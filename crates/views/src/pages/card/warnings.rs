//! A ballot's warnings. All that must be read are shown, the first in a box. Only the precedents are collapsed.

use maud::{Markup, html};

use crate::pages::LinkStyle;
use crate::text::escaped;
use crate::wording::warnings::{Concern, Warning, Warnings};

/// How a part of a ballot stands out. Only one part may be a box.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Emphasis {
    Box,
    Plain,
}

pub(crate) fn ranked(warnings: &Warnings, emphasis: Emphasis) -> Markup {
    let mut boxed = None;
    let mut important = Vec::new();
    let mut plain = Vec::new();
    let mut precedents = Vec::new();
    for warning in warnings.iter() {
        if warning.concern == Concern::Precedent {
            precedents.push(warning);
        } else if !warning.must_be_read() {
            plain.push(warning);
        } else if emphasis == Emphasis::Box && boxed.is_none() {
            boxed = Some(warning);
        } else {
            important.push(warning);
        }
    }

    html! {
        @if warnings.iter().next().is_some() {
            div.warnings {
                @if let Some(first) = boxed { p class={ "notice " (tone(first.concern)) } { (words(first)) } }
                @for warning in important { p { (words(warning)) } }
                @for warning in plain { p.soft { (words(warning)) } }
                @if !precedents.is_empty() {
                    details.more {
                        summary { "Earlier decisions" }
                        ul.plain { @for warning in precedents { li { (words(warning)) } } }
                    }
                }
            }
        }
    }
}

const fn tone(concern: Concern) -> &'static str {
    match concern {
        Concern::Refusal | Concern::NotInEffect => "bad",
        _ => "open",
    }
}

fn words(warning: &Warning) -> Markup {
    html! {
        (escaped(&warning.text))
        @if let Some(vote) = warning.vote { " " a href=(LinkStyle::Paths.proposal(vote)) { "Go to that vote" } }
    }
}
