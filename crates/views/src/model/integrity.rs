//! Whether the records that a report counts can be relied on.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::path::Path;

use althing::records::{
    Completeness, Finding, RecordLog, RecordsError, ReviewOptions, VerifyLogError,
    VersionProcesses, VersionUse,
};
use althing::{GrantId, NodeId, State, Timestamp};

/// The result of verifying an installation's records against the ledger.
#[derive(Debug, Default)]
pub struct Integrity {
    /// Why the records must not be counted.
    pub failure: Option<VerifyLogError>,
    pub findings: Vec<Finding>,
    /// `None` if there is nothing to count, or the records are too damaged.
    pub completeness: Option<Completeness>,
    /// The member whose anchor the records match.
    pub member: Option<NodeId>,
    /// By the ended grant that would have allowed them.
    pub denied_attempts: BTreeMap<GrantId, u64>,
    pub versions: Vec<VersionUse>,
    pub processes: Vec<VersionProcesses>,
}

/// The records that a report is about.
pub struct ReportedRecords<'a> {
    pub dir: &'a Path,
    /// Where the Python package keeps the records that it has not delivered.
    pub state_directory: Option<&'a Path>,
    /// The installation's member.
    pub owner: Option<NodeId>,
    pub period: RangeInclusive<Timestamp>,
}

impl ReportedRecords<'_> {
    pub fn verify(&self, state: &State, now: Timestamp) -> Integrity {
        let log = RecordLog::at(self.dir);
        self.review(&log, state, now)
            .unwrap_or_else(|error| self.without_audit(&log, error, state))
    }

    fn review(
        &self,
        log: &RecordLog,
        state: &State,
        now: Timestamp,
    ) -> Result<Integrity, VerifyLogError> {
        let owners = self.owner.as_slice();
        let options = ReviewOptions {
            period: self.period.clone(),
            counts_versions: true,
            ..ReviewOptions::default()
        };
        let mut audit = log.review(state, owners, None, &options)?;
        log.count_spool(self.state_directory, &mut audit.completeness);
        let absent = log.absent_logs(state, owners, Some(&audit));
        Ok(Integrity {
            failure: audit.require_match().err(),
            findings: log.findings(&audit, Finding::of_absent_logs(&absent, state), now)?,
            completeness: Some(audit.completeness),
            member: audit.member,
            denied_attempts: audit.denied_attempts,
            versions: audit.versions,
            processes: audit.processes,
        })
    }

    /// What can be said of records that are damaged, gone, or were never made.
    fn without_audit(&self, log: &RecordLog, error: VerifyLogError, state: &State) -> Integrity {
        let owners = self.owner.as_slice();
        let mut integrity = Integrity::default();
        let mut account = Completeness::default();
        match &error {
            VerifyLogError::Records(RecordsError::None(_)) => {
                let absent = log.absent_logs(state, owners, None);
                integrity.findings = Finding::of_absent_logs(&absent, state);
            }
            VerifyLogError::Anchor(anchor) => {
                account.add_mismatch(anchor);
                integrity.failure = Some(error);
            }
            _ => integrity.failure = Some(error),
        }

        log.count_spool(self.state_directory, &mut account);
        let gaps = Finding::of_gaps(&account, *self.period.start());
        integrity.findings.extend(gaps);
        integrity.completeness = (account != Completeness::default()).then_some(account);
        integrity
    }
}

impl Integrity {
    /// If records of the period were pruned, when the first remaining one was written.
    pub fn pruned_until(&self) -> Option<Timestamp> {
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
