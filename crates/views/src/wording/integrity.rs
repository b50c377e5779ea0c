//! Whether the records that a report counts can be relied on.

use std::path::Path;

use crate::model::integrity::RecordFindings;
use crate::text::{plural, time};
use crate::wording::completeness::RecordGap;
use althing::records::{Completeness, RecordLog};
use althing::rules::statements::RecordsAnchor;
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
        Self::describe(RecordFindings::of(dir, state, owner, since), state)
    }

    fn describe(found: RecordFindings, state: &State) -> Self {
        let mut warnings: Vec<String> = found.restores.iter().map(ToString::to_string).collect();

        if !found.missing_logs.is_empty() {
            let logs = found.missing_logs.iter().map(|it| anchored_log(it, state));
            warnings.push(format!(
                "anchored logs are not counted, because they were deleted or are on another machine: {}",
                Vec::from_iter(logs).join(", ")
            ));
        }
        if let Some(first_kept) = found.pruned_before {
            warnings.push(format!(
                "old records were pruned and are not counted; the first that remains is from {} UTC",
                time(first_kept)
            ));
        }

        Self {
            failure: found.failure.map(|error| {
                format!("the records fail verification, so nothing is counted: {error}")
            }),
            warnings,
            completeness: found.completeness,
        }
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

fn anchored_log(anchor: &RecordsAnchor, state: &State) -> String {
    format!(
        "`{}` of {} ({})",
        anchor.log,
        state.members.name_of(anchor.node),
        plural(anchor.size as usize, "record")
    )
}
