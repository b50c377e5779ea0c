//! Verifies the records that a report counts. `wording::integrity` puts the findings into words.

use std::path::Path;

use althing::records::{
    Completeness, RecordAudit, RecordLog, RecordRestore, RecordsError, StoredRecord, UseCounts,
    VerifiedRecords, VerifyLogError,
};
use althing::rules::statements::RecordsAnchor;
use althing::storage::LedgerFiles;
use althing::{NodeId, State, Timestamp};

/// What verification found out about the records of a report's period.
#[derive(Default)]
pub(crate) struct RecordFindings {
    /// Why the records must not be counted.
    pub(crate) failure: Option<VerifyLogError>,
    /// `None` if there is nothing to count, or the records are too damaged.
    pub(crate) completeness: Option<Completeness>,
    /// The restores from a backup within the period.
    pub(crate) restores: Vec<RecordRestore>,
    /// The anchors of logs that were deleted, or are on another machine.
    pub(crate) missing_logs: Vec<RecordsAnchor>,
    /// The time of the first remaining record, if pruning reached into the period.
    pub(crate) pruned_before: Option<Timestamp>,
}

impl RecordFindings {
    /// Verifies the records in `dir`, for a period that starts at `since`. `owner` is the installation's member.
    pub(crate) fn of(dir: &Path, state: &State, owner: Option<NodeId>, since: Timestamp) -> Self {
        let log = RecordLog::at(dir);
        match log.audit(state, owner.as_slice(), None) {
            Ok(audit) => Self {
                failure: None,
                missing_logs: missing_logs(&log, state, owner, Some(&audit)),
                pruned_before: pruned_before(dir, state, &audit.verified).filter(|at| *at > since),
                completeness: Some(audit.completeness),
                restores: audit
                    .restores
                    .into_iter()
                    .filter(|restore| restore.restored_at() > since)
                    .collect(),
            },
            Err(VerifyLogError::Records(RecordsError::None(_))) => Self {
                missing_logs: missing_logs(&log, state, owner, None),
                ..Self::default()
            },
            Err(error) => Self {
                completeness: completeness_despite(&error, dir, state, owner),
                failure: Some(error),
                ..Self::default()
            },
        }
    }
}

/// A chain that is intact can still be accounted for, even though it does not match its anchor.
fn completeness_despite(
    error: &VerifyLogError,
    dir: &Path,
    state: &State,
    owner: Option<NodeId>,
) -> Option<Completeness> {
    let VerifyLogError::Anchor(anchor) = error else {
        return None;
    };
    let mut uses = UseCounts::default();
    let uses = uses.update(dir, state.now).ok().map(|()| &uses);
    let mut account = RecordLog::at(dir)
        .completeness(state, owner.as_slice(), None, uses)
        .ok()?;
    account.add_mismatch(anchor);
    Some(account)
}

/// The member's anchors that neither these records nor a restore account for. `audit` is `None` without records.
fn missing_logs(
    log: &RecordLog,
    state: &State,
    owner: Option<NodeId>,
    audit: Option<&RecordAudit>,
) -> Vec<RecordsAnchor> {
    let matching = audit.map_or(&[][..], |audit| &audit.verified.anchors);
    let restores = audit.map_or(&[][..], |audit| &audit.restores);
    let own_name = audit.and_then(|_| log.name(state).ok());
    let inherited = log.inherited(state).unwrap_or_default();

    // If the installation's member is unknown, only a matching anchor shows whose records these are.
    let longest = matching.iter().max_by_key(|anchor| anchor.size);
    let owner = owner.or(longest.map(|anchor| anchor.node));

    let is_own = |anchor: &RecordsAnchor| {
        owner.is_none_or(|owner| owner == anchor.node) || inherited.contains(anchor)
    };
    let is_here = |anchor: &RecordsAnchor| {
        let has_own_name = owner.is_some() && own_name.as_ref() == Some(&anchor.log);
        has_own_name || matching.contains(anchor)
    };
    let is_lost = |anchor: &RecordsAnchor| {
        let mut lost = restores.iter().flat_map(RecordRestore::lost_anchors);
        lost.any(|lost| lost == anchor)
    };

    let anchors = state.records.values().flat_map(|logs| logs.values());
    anchors
        .filter(|anchor| is_own(anchor) && !is_here(anchor) && !is_lost(anchor))
        .cloned()
        .collect()
}

fn pruned_before(dir: &Path, state: &State, verified: &VerifiedRecords) -> Option<Timestamp> {
    if verified.deleted == 0 {
        return None;
    }
    Some(recorded_at(dir, verified.deleted + 1).unwrap_or(state.now))
}

fn recorded_at(dir: &Path, record: u64) -> Option<Timestamp> {
    let (_, line) = LedgerFiles::of_dir(&dir.join("records"))
        .find(record)
        .ok()??;
    Some(StoredRecord::read(&line).ok()?.line.timestamp)
}
