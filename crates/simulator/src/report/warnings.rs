//! What a reader must know of a run even if no invariant was violated. A run and a search both show this one list.

use std::collections::BTreeMap;

use super::{Report, heights, votes};

/// What a warning is about, gravest first. A number is the index of the planned vote, or of the note.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Concern {
    MissedStop(usize),
    Relapse(usize),
    LateProposal(usize),
    LostQuorum,
    FaultyThird,
    Note(usize),
}

pub(crate) fn of(report: &Report) -> BTreeMap<Concern, String> {
    let mut warnings = BTreeMap::new();
    for row in votes::rows(report) {
        warnings.extend(row.warnings);
    }
    if let Some(text) = heights::quorum_warning(&heights::all(report)) {
        warnings.insert(Concern::LostQuorum, text);
    }
    if let Some(text) = &report.warning {
        warnings.insert(Concern::FaultyThird, text.clone());
    }
    for (index, note) in report.notes.iter().enumerate() {
        warnings.insert(Concern::Note(index), format!("{note}."));
    }
    warnings
}
