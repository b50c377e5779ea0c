//! Whether the records that a report counts can be relied on.

use std::path::Path;

use crate::text::{plural, time};
use crate::wording::completeness::RecordGap;
use althing::records::{
    Completeness, RecordLog, RecordRestore, RecordsError, StoredRecord, UseCounts, VerifyLogError,
};
use althing::rules::statements::RecordsAnchor;
use althing::storage::LedgerFiles;
use althing::{NodeId, State, Timestamp};

/// The result of verifying an installation's records against the ledger.
#[derive(Debug, Default)]
pub struct Integrity {
    /// Why the records must not be counted.
    pub failure: Option<String>,
    /// Why the counts may be incomplete.
    pub warnings: Vec<String>,
    /// `None` if there is nothing to count, or the records are too damaged.
    pub completeness: Option<Completeness>,
}

impl Integrity {
    /// Verifies the records in `dir`, for a report that starts at `since`. `owner` is the installation's member.
    #[must_use]
    pub fn of(dir: &Path, state: &State, owner: Option<NodeId>, since: Timestamp) -> Self {
        let (log, mut found) = (RecordLog::at(dir), Self::default());
        let (verified, restores) = match log.audit(state, owner.as_slice(), None) {
            Ok(audit) => {
                found.completeness = Some(audit.completeness);
                (Some(audit.verified), audit.restores)
            }
            Err(VerifyLogError::Records(RecordsError::None(_))) => (None, Vec::new()),
            Err(error) => {
                found.failure = Some(format!(
                    "the records fail verification, so nothing is counted: {error}"
                ));
                if let VerifyLogError::Anchor(anchor) = &error {
                    let mut uses = UseCounts::default();
                    let uses = uses.update(dir, state.now).ok().map(|()| &uses);
                    found.completeness = log.completeness(state, owner.as_slice(), None, uses).ok();
                    if let Some(account) = &mut found.completeness {
                        account.add_mismatch(anchor);
                    }
                }
                return found;
            }
        };

        for restore in &restores {
            if restore.restored_at() > since {
                found.warnings.push(restore.to_string());
            }
        }

        let is_lost = |anchor: &RecordsAnchor| {
            let mut lost = restores.iter().flat_map(RecordRestore::lost_anchors);
            lost.any(|lost| lost == anchor)
        };
        let held = verified.iter().flat_map(|verified| &verified.anchors);
        let anchor = held.clone().max_by_key(|anchor| anchor.size);
        // If the installation's member is unknown, only a matching anchor shows whose records these are.
        let owner = owner.or(anchor.map(|anchor| anchor.node));
        let own_name = verified.as_ref().and_then(|_| log.name(state).ok());
        let is_here = |other: &RecordsAnchor| {
            owner.is_some() && own_name.as_ref() == Some(&other.log)
                || held.clone().any(|anchor| anchor == other)
        };
        let inherited = log.inherited(state).unwrap_or_default();
        let is_own = |other: &RecordsAnchor| {
            owner.is_none_or(|owner| owner == other.node) || inherited.contains(other)
        };

        let anchors = state.records.values().flat_map(|logs| logs.values());
        let missing: Vec<String> = anchors
            .filter(|other| is_own(other) && !is_here(other) && !is_lost(other))
            .map(|other| {
                format!(
                    "`{}` of {} ({})",
                    other.log,
                    state.members.name_of(other.node),
                    plural(other.size as usize, "record")
                )
            })
            .collect();
        if !missing.is_empty() {
            found.warnings.push(format!(
                "anchored logs are not counted, because they were deleted or are on another machine: {}",
                missing.join(", ")
            ));
        }

        let Some(verified) = &verified else {
            return found;
        };

        if verified.deleted > 0 {
            let kept_from = recorded_at(dir, verified.deleted + 1).unwrap_or(state.now);
            if kept_from > since {
                found.warnings.push(format!(
                    "old records were pruned and are not counted; the first that remains is from {} UTC",
                    time(kept_from)
                ));
            }
        }

        found
    }

    /// Counts the records waiting in the Python package's spool, and warns about calls missing from the log.
    pub fn add_gaps(&mut self, dir: &Path, state_directory: Option<&Path>, since: Timestamp) {
        let mut account = self.completeness.take().unwrap_or_default();
        RecordLog::at(dir).count_spool(state_directory, &mut account);
        for gap in RecordGap::all(&account, since) {
            // The report ends each warning with a full stop.
            let sentence = gap.sentence();
            self.warnings
                .push(sentence.trim_end_matches('.').to_owned());
        }
        self.completeness = (account != Completeness::default()).then_some(account);
    }
}

fn recorded_at(dir: &Path, record: u64) -> Option<Timestamp> {
    let (_, line) = LedgerFiles::of_dir(&dir.join("records"))
        .find(record)
        .ok()??;
    Some(StoredRecord::read(&line).ok()?.line.timestamp)
}
