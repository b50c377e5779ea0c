//! A ballot's warnings, ranked. The most important warning is shown, and the rest are collapsed.

use std::collections::BTreeSet;

use maud::{Markup, html};

use crate::pages::LinkStyle;
use crate::text::{escaped, plural};
use althing::ProposalId;

/// What a warning is about. The order of the variants is their rank, and the first matters most.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Concern {
    /// The proposal can't pass, or the reader can't approve it.
    Refusal,
    /// Something that the reader may assume is in effect is not, such as a freeze that still needs votes.
    NotInEffect,
    /// An approving vote signs something else as well.
    ExtraSignature,
    /// The proposal ends an approval without taking over all that it allows.
    Outage,
    /// The proposal applies to more than the use in its heading, or allows more than the approval that it replaces.
    Reach,
    /// What stops or keeps running as a result, and what the group has decided about the system before.
    Consequence,
    /// A likely mistake in the terms, or a veto that they give someone.
    Mistake,
    /// Another vote may undo this proposal, or be undone by it.
    OtherVote,
    /// Software can't tell the proposed use from another use.
    Overlap,
    /// The system is frozen or blocked already.
    AlreadyStopped,
    /// A rule or a risk that applies to every proposal of this kind.
    Background,
}

impl Concern {
    const fn tone(self) -> Option<&'static str> {
        match self {
            Self::Refusal | Self::NotInEffect => Some("bad"),
            Self::AlreadyStopped => None,
            _ => Some("open"),
        }
    }

    pub(crate) fn warning(self, text: impl Into<String>) -> Warning {
        Warning {
            concern: self,
            text: text.into(),
            vote: None,
        }
    }

    pub(crate) fn warnings(self, texts: impl IntoIterator<Item = String>) -> Vec<Warning> {
        Vec::from_iter(texts.into_iter().map(|text| self.warning(text)))
    }
}

/// Something to know before voting.
#[derive(Debug, Clone)]
pub struct Warning {
    concern: Concern,
    text: String,
    /// The other vote that the warning is about, if any.
    vote: Option<ProposalId>,
}

impl Warning {
    pub(crate) fn about_vote(self, vote: ProposalId) -> Self {
        Self {
            vote: Some(vote),
            ..self
        }
    }

    fn words(&self) -> Markup {
        html! {
            (escaped(&self.text))
            @if let Some(vote) = self.vote { " " a href=(LinkStyle::Paths.proposal(vote)) { "Go to that vote" } }
        }
    }
}

/// How a part of a ballot stands out. Only one part may be a box.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Emphasis {
    Box,
    Plain,
}

/// The most important warning, followed by the others in a collapsed list.
pub(crate) fn ranked(mut warnings: Vec<Warning>, emphasis: Emphasis) -> Markup {
    warnings.sort_by_key(|warning| warning.concern);
    let mut seen = BTreeSet::new();
    warnings.retain(|warning| seen.insert(warning.text.clone()));
    let Some((first, others)) = warnings.split_first() else {
        return Markup::default();
    };

    html! {
        div.warnings {
            @match emphasis {
                Emphasis::Box => p class={ "notice" @if let Some(tone) = first.concern.tone() { " " (tone) } } { (first.words()) },
                Emphasis::Plain => p { (first.words()) },
            }
            @if !others.is_empty() {
                details.more {
                    summary { (plural(others.len(), "more warning")) }
                    ul.plain { @for warning in others { li { (warning.words()) } } }
                }
            }
        }
    }
}
