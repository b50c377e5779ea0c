//! Everything that the pages show.

use crate::SettledState;
use crate::checkpoint::CheckpointView;
use crate::evidence::EvidenceView;
use crate::overview::StateView;
use crate::proposals::ProposalView;
use crate::status::StatusView;
use crate::timeline::TimelineRow;
use crate::why::WhyView;
use althing::{Context, Digest};

/// A ledger as the pages show it.
#[derive(Debug)]
pub struct LedgerDocument {
    /// The state.
    pub state: StateView,
    /// Everything that needs someone's attention.
    pub status: StatusView,
    /// The Merkle root of all entries.
    pub root: Digest,
    /// The proposals, in the order in which they were opened.
    pub proposals: Vec<ProposalView>,
    /// For every subject and kind that ever had a grant, why it may or may not act.
    pub authorizations: Vec<WhyView>,
    /// The evidence, in the order in which it was recorded.
    pub evidence: Vec<EvidenceView>,
    /// All entries, the oldest first.
    pub history: Vec<TimelineRow>,
    /// The checkpoint that the ledger was verified against.
    pub checkpoint: Option<CheckpointView>,
    /// The outcome of the simulation that produced the ledger, line by line. `None` for a real group.
    pub simulation: Option<Vec<String>>,
}

impl LedgerDocument {
    /// Builds the document from a verified ledger: its state, the hash of its last entry, its Merkle root and its
    /// history.
    #[must_use]
    pub fn of(
        state: &SettledState<'_>,
        head: Digest,
        root: Digest,
        history: Vec<TimelineRow>,
        checkpoint: Option<CheckpointView>,
    ) -> Self {
        let proposals = state.proposals.iter();
        let kept = history.iter().filter_map(|row| match row {
            TimelineRow::Entry(entry) => entry.evidence.as_deref(),
            TimelineRow::Damaged(_) => None,
        });

        Self {
            state: StateView::of(state, head, true),
            status: StatusView::of(state, None, None),
            root,
            proposals: proposals.map(|it| ProposalView::of(state, it)).collect(),
            authorizations: answers(state),
            evidence: kept
                .filter_map(|it| EvidenceView::of(state, it.clone()))
                .collect(),
            history,
            checkpoint,
            simulation: None,
        }
    }

    /// Returns whether the document includes every stored line, so that it can be verified without the ledger's files.
    #[must_use]
    pub fn has_lines(&self) -> bool {
        let has_line = |row: &TimelineRow| match row {
            TimelineRow::Entry(entry) => entry.line.is_some(),
            TimelineRow::Damaged(_) => false,
        };
        self.history.iter().all(has_line)
    }
}

/// One answer for each subject and kind, in the order in which their first grants were given.
fn answers(state: &SettledState<'_>) -> Vec<WhyView> {
    let firsts = state.grants.iter().filter(|(id, grant)| {
        let all = state.grants.of(grant.kind, &grant.terms.subject);
        all.first() == Some(id)
    });
    let anywhere = Context::default();
    let answer = firsts.map(|(_, it)| WhyView::of(state, it.kind, &it.terms.subject, &anywhere));
    answer.collect()
}
