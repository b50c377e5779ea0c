//! Whether the records that a report counts can be relied on.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::path::Path;

use althing::internal::ledger::OnProgress;
use althing::internal::records::{
    Finding, LogIdentity, ReviewOptions, VersionProcesses, VersionUse,
};
use althing::ledger::Cancellation;
use althing::records::{
    CallCounts, Completeness, RecordEvent, RecordLog, RecordsError, VerifyLogError,
};
use althing::{GrantId, NodeId, State, Timestamp};

/// The result of verifying one record log against the ledger.
#[derive(Debug, Default)]
pub struct Integrity {
    /// Why the records must not be counted.
    pub failure: Option<VerifyLogError>,
    /// True if they fail only because they end before their latest anchors.
    pub ends_early: bool,
    pub findings: Vec<Finding>,
    /// `None` if there is nothing to count, or the records are too damaged.
    pub completeness: Option<Completeness>,
    pub identity: LogIdentity,
    pub first_anchored_at: Option<Timestamp>,
    pub calls: CallCounts,
    pub starts: CallCounts,
    /// The calls that are dated by their recording.
    pub undated: u64,
    /// By the ended grant that would have allowed them.
    pub denied_attempts: BTreeMap<GrantId, u64>,
    pub versions: Vec<VersionUse>,
    pub processes: Vec<VersionProcesses>,
    /// The events that set and lifted blocks, at any time.
    pub blocks: Vec<RecordEvent>,
}

/// Where a log comes from.
#[derive(Clone, Copy)]
pub enum LogOrigin<'a> {
    /// The reader's own installation.
    Installation {
        /// The installation's member.
        owner: Option<NodeId>,
        /// Where the Python package keeps the records that it has not delivered.
        state_directory: Option<&'a Path>,
    },
    /// A copy. An auditor who is also a member may have been given another member's.
    Copy,
}

/// A record log to verify.
pub struct ReportedRecords<'a> {
    pub dir: &'a Path,
    /// The ledger beside the records, whose anchors they have to match.
    pub ledger: &'a State,
    pub origin: LogOrigin<'a>,
    pub period: RangeInclusive<Timestamp>,
    pub counts_versions: bool,
    pub on_progress: Option<OnProgress>,
    pub cancellation: Cancellation,
}

impl ReportedRecords<'_> {
    /// Verifies the records, and assesses their calls by `state`, which may be of a longer ledger.
    pub fn verify(&self, state: &State, now: Timestamp) -> Integrity {
        let log = RecordLog::at(self.dir);
        self.review(&log, state, now)
            .unwrap_or_else(|error| self.without_audit(&log, error))
    }

    const fn owner(&self) -> Option<NodeId> {
        match self.origin {
            LogOrigin::Installation { owner, .. } => owner,
            LogOrigin::Copy => None,
        }
    }

    fn count_spool(&self, log: &RecordLog, account: &mut Completeness) {
        if let LogOrigin::Installation {
            state_directory, ..
        } = self.origin
        {
            log.count_spool(state_directory, account);
        }
    }

    fn review(
        &self,
        log: &RecordLog,
        state: &State,
        now: Timestamp,
    ) -> Result<Integrity, VerifyLogError> {
        let options = ReviewOptions {
            ledger: None,
            assessed_by: Some(state),
            period: self.period.clone(),
            counts_versions: self.counts_versions,
            on_progress: self.on_progress.clone(),
            cancellation: self.cancellation.clone(),
        };
        let mut audit = log.review(self.ledger, self.owner().as_slice(), None, &options)?;
        self.count_spool(log, &mut audit.completeness);
        let failure = audit.require_match().err();
        Ok(Integrity {
            ends_early: failure.is_some() && audit.ends_early(),
            failure,
            findings: log.findings(&audit, Vec::new(), now)?,
            identity: LogIdentity::of(&audit, self.owner()),
            first_anchored_at: audit.first_anchored_at(),
            completeness: Some(audit.completeness),
            calls: audit.calls,
            starts: audit.starts,
            undated: audit.undated,
            denied_attempts: audit.denied_attempts,
            versions: audit.versions,
            processes: audit.processes,
            blocks: audit.blocks,
        })
    }

    /// What can be said of records that are damaged, gone, or were never made.
    fn without_audit(&self, log: &RecordLog, error: VerifyLogError) -> Integrity {
        let mut integrity = Integrity::default();
        let mut account = Completeness::default();
        match (&error, self.origin) {
            // Only an unsigned file says that a copy should have records. The ledger says which logs are absent.
            (VerifyLogError::Records(RecordsError::None(_)), _)
            | (VerifyLogError::Anchor(_), LogOrigin::Copy) => {}
            (VerifyLogError::Anchor(anchor), _) => {
                account.add_mismatch(anchor);
                integrity.failure = Some(error);
            }
            _ => integrity.failure = Some(error),
        }
        if integrity.failure.is_some() {
            let claimed = log.own_anchors(self.ledger, self.owner().as_slice());
            integrity.identity = LogIdentity::of_damaged(claimed.unwrap_or_default());
        }

        self.count_spool(log, &mut account);
        integrity.findings = Finding::of_gaps(&account, *self.period.start());
        integrity.completeness = (account != Completeness::default()).then_some(account);
        integrity
    }
}

impl Integrity {
    /// If records of the period were pruned, when the first remaining one was written.
    pub(crate) fn pruned_until(&self) -> Option<Timestamp> {
        self.findings.iter().find_map(|finding| match finding {
            Finding::Pruned { kept_since, .. } => Some(*kept_since),
            _ => None,
        })
    }

    /// Returns whether there are records, so that a count of 0 means something.
    pub fn has_records(&self) -> bool {
        self.completeness
            .iter()
            .any(|account| account.records() > 0)
    }
}
