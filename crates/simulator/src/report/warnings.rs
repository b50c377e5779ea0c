//! What a reader must know of a run even if no invariant was violated. A run and a search both show this one list.

use std::collections::BTreeMap;

use althing::internal::codes::CLUSTER_WOULD_HALT;

use super::{Report, quorum, votes};

/// What a warning is about, gravest first. A number is the index of the planned vote, or of the note.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Concern {
    MissedStop(usize),
    UnknownModel(usize),
    CutOff(usize),
    Relapse(usize),
    LateProposal(usize),
    LostQuorum,
    WouldHalt,
    FaultyThird,
    Note(usize),
}

pub(crate) fn of(report: &Report) -> BTreeMap<Concern, String> {
    let mut warnings = BTreeMap::new();
    for row in votes::rows(report) {
        warnings.extend(row.warnings);
    }
    if let Some(text) = quorum::warning(report) {
        warnings.insert(Concern::LostQuorum, text);
    }
    if report.refusals.contains_key(CLUSTER_WOULD_HALT) {
        let text =
            "Nodes refused ballots on a change of members that would have halted the cluster.";
        warnings.insert(Concern::WouldHalt, text.to_owned());
    }
    if let Some(text) = &report.warning {
        warnings.insert(Concern::FaultyThird, text.clone());
    }
    for (index, note) in report.notes.iter().enumerate() {
        warnings.insert(Concern::Note(index), format!("{note}."));
    }
    warnings
}
