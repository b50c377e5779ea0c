//! The lists of an exported file that grow with the history. They are written an item at a time, into the gaps that the
//! file's outline leaves for them.

use std::io::{self, Write};

use maud::{Markup, PreEscaped, Render};

use super::links::LinkStyle;
use super::{LedgerDocument, authorizations, proposals, timeline};
use crate::proposals::{ProposalSummary, ProposalView};
use crate::why::WhyView;

/// Users' text is escaped, so it can't contain this.
const GAP: &str = "<!--gap:";

/// A list, which renders as the gap for its items.
#[derive(Clone, Copy)]
pub(super) enum LongList {
    Entries,
    ProposalRows,
    Proposals,
    Answers,
}

impl LongList {
    const ALL: [Self; 4] = [
        Self::Entries,
        Self::ProposalRows,
        Self::Proposals,
        Self::Answers,
    ];

    /// What follows [`GAP`].
    const fn name(self) -> &'static str {
        match self {
            Self::Entries => "entries-->",
            Self::ProposalRows => "rows-->",
            Self::Proposals => "proposals-->",
            Self::Answers => "answers-->",
        }
    }

    fn write(self, document: &LedgerDocument<'_>, out: &mut dyn Write) -> io::Result<()> {
        let links = LinkStyle::Anchors;
        let mut write = |item: Markup| out.write_all(item.0.as_bytes());
        match self {
            Self::Entries => document.for_each_entry(|row| write(timeline::full(row, links))),
            Self::ProposalRows => document.source.try_each_proposal(|state, proposal| {
                write(proposals::row(&ProposalSummary::of(state, proposal), links))
            }),
            Self::Proposals => {
                let folds = proposals::folds(document.source);
                document.source.try_each_proposal(|state, proposal| {
                    let view = ProposalView::of(state, proposal);
                    write(proposals::article(&view, folds, links))
                })
            }
            Self::Answers => {
                let mut trees = document
                    .source
                    .map_briefly(&document.answers, |state, answer| {
                        let why = WhyView::explaining(state, (*answer).clone());
                        authorizations::tree(&why, &Markup::default(), links)
                    });
                trees.try_for_each(write)
            }
        }
    }
}

impl Render for LongList {
    fn render(&self) -> Markup {
        PreEscaped(format!("{GAP}{}", self.name()))
    }
}

/// Writes `outline`, with the items of each list in its gap.
pub(super) fn fill(
    outline: &Markup,
    document: &LedgerDocument<'_>,
    out: &mut dyn Write,
) -> io::Result<()> {
    for mut piece in outline.0.split(GAP) {
        for list in LongList::ALL {
            if let Some(rest) = piece.strip_prefix(list.name()) {
                list.write(document, out)?;
                piece = rest;
            }
        }
        out.write_all(piece.as_bytes())?;
    }
    Ok(())
}
