//! Everything that the pages show.

use std::io;

use crate::SettledState;
use crate::authorizations::CheckView;
use crate::checkpoint::CheckpointView;
use crate::evidence::EvidenceView;
use crate::filter::EntryFilter;
use crate::overview::StateView;
use crate::timeline::{TimelineReader, TimelineRow};
use althing::chain::line::Line;
use althing::storage::LedgerFiles;
use althing::{Context, Digest, Entry, Event};

/// A ledger as the pages show it. The proposals and entries are not part of it, because they are read while a file is
/// written.
#[derive(Debug)]
pub struct LedgerDocument<'a> {
    pub(super) source: &'a SettledState<'a>,
    /// The state.
    pub state: StateView,
    /// The Merkle root of all entries.
    pub root: Digest,
    /// For every subject and kind that ever had a grant, whether it may act.
    pub answers: Vec<CheckView>,
    /// The evidence, in the order in which it was recorded.
    pub evidence: Vec<EvidenceView>,
    /// Whether the file includes every stored line, so that it can be verified without the ledger's files.
    pub has_lines: bool,
    /// The checkpoint that the ledger was verified against.
    pub checkpoint: Option<CheckpointView>,
    /// The outcome of the simulation that produced the ledger, line by line. `None` for a real group.
    pub simulation: Option<Vec<String>>,
    pub(super) lines: &'a dyn LedgerLines,
}

/// Where a document gets its entries from.
pub trait LedgerLines: std::fmt::Debug {
    /// The lines of the entries from `first` to `last`, without their line feeds.
    fn read(&self, first: u64, last: u64) -> io::Result<Vec<Vec<u8>>>;
}

impl LedgerLines for LedgerFiles {
    fn read(&self, first: u64, last: u64) -> io::Result<Vec<Vec<u8>>> {
        self.range(first, last)?.collect()
    }
}

/// A whole ledger in memory.
impl LedgerLines for Vec<u8> {
    fn read(&self, first: u64, last: u64) -> io::Result<Vec<Vec<u8>>> {
        let numbered = (1..=last).zip(self.split(|byte| *byte == b'\n'));
        let wanted = numbered.filter(|(seq, _)| *seq >= first);
        Ok(wanted.map(|(_, line)| line.to_vec()).collect())
    }
}

impl<'a> LedgerDocument<'a> {
    /// Builds the document from a verified ledger: its state, the hash of its last entry, its Merkle root and its
    /// lines.
    pub fn of(
        state: &'a SettledState<'a>,
        head: Digest,
        root: Digest,
        lines: &'a dyn LedgerLines,
    ) -> io::Result<Self> {
        let mut evidence = Vec::new();
        for found in &state.recorded.evidence {
            for raw in lines.read(found.entry, found.entry)? {
                let line = Line::decode(&raw).map_err(io::Error::other)?;
                let entry = Entry::read(&line).map_err(io::Error::other)?;
                if let Event::ByzantineDetected(found) = entry.event {
                    evidence.extend(EvidenceView::of(state, *found));
                }
            }
        }

        Ok(Self {
            source: state,
            state: StateView::of(state, head, true),
            root,
            answers: answers(state),
            evidence,
            has_lines: false,
            checkpoint: None,
            simulation: None,
            lines,
        })
    }

    /// Passes the row of every entry to `each`, oldest first.
    pub(super) fn for_each_entry(
        &self,
        mut each: impl FnMut(&TimelineRow) -> io::Result<()>,
    ) -> io::Result<()> {
        let entries = self.state.entries;
        for first in (1..=entries).step_by(SettledState::PART) {
            let last = entries.min(first + SettledState::PART as u64 - 1);
            let reader = TimelineReader {
                state: &self.source.recorded.unread(),
                filter: &EntryFilter::default(),
                longest_line: if self.has_lines { usize::MAX } else { 0 },
            };
            for (seq, raw) in (first..).zip(self.lines.read(first, last)?) {
                reader.row(seq, &raw).iter().try_for_each(&mut each)?;
            }
        }
        Ok(())
    }
}

/// One answer for each subject and kind, in the order in which their first grants were given.
fn answers(state: &SettledState<'_>) -> Vec<CheckView> {
    let firsts = state.grants.iter().filter(|(id, grant)| {
        let all = state.grants.of(grant.kind, &grant.terms.subject);
        all.first() == Some(id)
    });
    let anywhere = Context::default();
    let answers = state.map_briefly(firsts, |state, (_, grant)| {
        CheckView::of(state, grant.kind, &grant.terms.subject, &anywhere)
    });
    answers.collect()
}
