//! What the reader of a record log has to know, worst first (REC-17).
//!
//! The commands, the report and the JSON lay out this list, and decide nothing themselves.

#![allow(missing_docs, reason = "internal")]

use std::cmp::Reverse;
use std::collections::BTreeMap;

use serde::Serialize;

use crate::records::usage::assessment::Outcome;
use crate::records::usage::tally::{Group, Tally};
use crate::records::{
    Completeness, RecordAudit, RecordLog, RecordRestore, RecordsError, StoredRecord,
};
use crate::rules::action::FreezeTarget;
use crate::rules::kind::GrantKind;
use crate::rules::state::State;
use crate::rules::statements::RecordsAnchor;
use crate::values::id::{NodeId, ProposalId};
use crate::values::slug::Slug;
use crate::values::time::{Seconds, Timestamp};

/// How long records may wait for an anchor. A server signs one every day by default.
const ANCHOR_DUE: Seconds = Seconds::days(7);

/// One thing that the reader has to know. The variants are in the order of the list.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum Finding {
    /// A damaged record keeps all later ones out.
    Damaged,
    /// So does the loss of the file with the persons' keys.
    KeysMissing,
    /// Anchors of this log that the records don't match. If `has_restore`, a restore accounts for all of them.
    ContradictedAnchors {
        count: u64,
        first_at: Timestamp,
        has_restore: bool,
    },
    Missing {
        count: u64,
    },
    NotAllowed(FoundCalls),
    /// Processes that overran the stop of `first_at`. `last_at` is the end of the longest overrun, and `delay_ms` its
    /// length.
    RanAfterStop {
        #[serde(flatten)]
        processes: FoundCalls,
        delay_ms: u64,
    },
    AfterStop(FoundCalls),
    StartedAfterStop(FoundCalls),
    /// An anchored log that was not read. `count` is the number of its records.
    AbsentLog {
        count: u64,
        member: String,
        log: Slug,
    },
    /// A log's records that were anchored after its copy, whose own anchor is of `anchored_at`.
    LaterRecords {
        count: u64,
        member: String,
        log: Slug,
        anchored_at: Timestamp,
    },
    /// A stop that `members` have not confirmed, or that they did not obey in time.
    UnconfirmedStop {
        stop: ProposalId,
        subject: FreezeTarget,
        decided_at: Timestamp,
        members: Vec<String>,
    },
    /// A copy has no directory of confirmations, although the ledger has stops.
    NoConfirmations,
    /// Files among a copy's confirmations that don't verify under its keys. `file` is the first.
    InvalidConfirmations {
        count: u64,
        file: String,
    },
    /// The last `count` entries of a copy's ledger, which a failover has dropped.
    DroppedEntries {
        count: u64,
    },
    /// This machine has seen a later state of the ledger than any copy has.
    OlderCopy {
        entries: u64,
        seen_entries: u64,
        seen_at: Timestamp,
    },
    /// The last `count` entries of a copy's ledger, which no checkpoint of a majority covers.
    NotCosigned {
        count: u64,
    },
    /// `lost` counts only anchored records, because nothing shows how many others there were.
    Restored {
        lost: u64,
        restored_at: Timestamp,
        backup_at: Option<Timestamp>,
    },
    /// Had the `count` records not been retracted, `violations` would not be allowed, and `after_stop` be after a stop.
    /// Those figures leave out the `pruned` ones.
    Retracted {
        count: u64,
        pruned: u64,
        violations: u64,
        after_stop: u64,
        at: Timestamp,
        reason: String,
    },
    /// Calls in a copy that came after its ledger's last entry. The copy may lack a decision about them.
    NewerThanLedger {
        count: u64,
        last_entry_at: Timestamp,
    },
    Unjudged(FoundCalls),
    UnjudgedStarts(FoundCalls),
    /// Records that waited over a week for the first anchor that can still be checked.
    AnchoredLate {
        count: u64,
        first_at: Timestamp,
        anchored_at: Timestamp,
    },
    Waiting {
        count: u64,
    },
    Refused {
        count: u64,
    },
    Skipped {
        count: u64,
        last_at: Timestamp,
    },
    RefusedBatches {
        count: u64,
    },
    NotAnchored {
        count: u64,
        first_at: Timestamp,
        is_overdue: bool,
    },
    /// Allowed calls that are dated before a stop, but were recorded more than five minutes after it.
    RecordedAfterStop(FoundCalls),
    /// `kept_since` is when the first remaining record was written.
    Pruned {
        count: u64,
        kept_since: Timestamp,
    },
}

/// Calls, starts or processes of one model or agent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct FoundCalls {
    pub name: String,
    pub grant_kind: GrantKind,
    pub count: u64,
    pub first_at: Timestamp,
    pub last_at: Timestamp,
    /// True if all of them came within a second of a stop.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_within_a_second: bool,
}

impl Finding {
    /// Returns whether it is normal, and asks nothing of anyone.
    #[must_use]
    pub const fn is_routine(&self) -> bool {
        match self {
            Self::AfterStop(calls) | Self::StartedAfterStop(calls) => calls.is_within_a_second,
            Self::NotAnchored { is_overdue, .. } => !*is_overdue,
            Self::RecordedAfterStop(_) | Self::Pruned { .. } => true,
            _ => false,
        }
    }

    /// Returns whether a log with these findings can be called intact. What its calls did plays no part in that.
    #[must_use]
    pub fn are_intact(findings: &[Self]) -> bool {
        findings.iter().all(|finding| {
            let is_about_calls = finding.calls().is_some()
                || matches!(
                    finding,
                    Self::Retracted { .. } | Self::NewerThanLedger { .. }
                );
            is_about_calls || finding.is_routine()
        })
    }

    #[must_use]
    pub const fn calls(&self) -> Option<&FoundCalls> {
        match self {
            Self::NotAllowed(calls)
            | Self::RanAfterStop {
                processes: calls, ..
            }
            | Self::AfterStop(calls)
            | Self::StartedAfterStop(calls)
            | Self::Unjudged(calls)
            | Self::UnjudgedStarts(calls)
            | Self::RecordedAfterStop(calls) => Some(calls),
            _ => None,
        }
    }

    pub(crate) const fn is_about_stop(&self) -> bool {
        matches!(
            self,
            Self::AfterStop(_) | Self::StartedAfterStop(_) | Self::RecordedAfterStop(_)
        )
    }

    const fn rank(&self) -> u8 {
        match self {
            Self::Damaged | Self::KeysMissing => 0,
            Self::ContradictedAnchors { .. } => 1,
            Self::Missing { .. } => 2,
            Self::NotAllowed(_) => 3,
            Self::RanAfterStop { .. } => 4,
            Self::AfterStop(_) => 5,
            Self::StartedAfterStop(_) => 6,
            Self::AbsentLog { .. } | Self::LaterRecords { .. } => 7,
            Self::UnconfirmedStop { .. }
            | Self::NoConfirmations
            | Self::InvalidConfirmations { .. }
            | Self::DroppedEntries { .. }
            | Self::OlderCopy { .. }
            | Self::NotCosigned { .. } => 8,
            Self::Restored { .. } => 9,
            Self::Retracted { .. } => 10,
            Self::NewerThanLedger { .. } => 11,
            Self::Unjudged(_) => 12,
            Self::UnjudgedStarts(_) => 13,
            Self::AnchoredLate { .. } => 14,
            Self::Waiting { .. } => 15,
            Self::Refused { .. } => 16,
            Self::Skipped { .. } => 17,
            Self::RefusedBatches { .. } => 18,
            Self::NotAnchored { .. } => 19,
            Self::RecordedAfterStop(_) => 20,
            Self::Pruned { .. } => 21,
        }
    }

    /// Puts the worst first.
    pub fn sort(findings: &mut [Self]) {
        findings.sort_by_key(|finding| (finding.is_routine(), finding.order()));
    }

    /// Its place among findings that are all routine, or of which none is.
    #[must_use]
    pub fn order(&self) -> impl Ord + use<> {
        (self.rank(), Reverse(self.calls().map(|calls| calls.count)))
    }

    pub(crate) fn of_calls(tally: &Tally) -> Vec<Self> {
        // The calls after a stop are one finding, however soon after it they came.
        let mut groups = BTreeMap::new();
        for (group, series) in &tally.groups {
            let mut group = group.clone();
            if group.outcome == Outcome::JustAfterStop {
                group.outcome = Outcome::AfterStop;
            }
            series.add_to(&mut groups, group);
        }

        let mut findings = Vec::new();
        for (group, series) in groups {
            let is_within_a_second = !tally.groups.contains_key(&group);
            let Group {
                outcome,
                is_start,
                name,
            } = group;
            let calls = FoundCalls {
                name: name.name,
                grant_kind: name.kind,
                count: series.count,
                first_at: series.first_at,
                last_at: series.last_at,
                is_within_a_second,
            };
            findings.push(match outcome {
                Outcome::NotAllowed => Self::NotAllowed(calls),
                Outcome::AfterStop if is_start => Self::StartedAfterStop(calls),
                Outcome::AfterStop => Self::AfterStop(calls),
                Outcome::Unjudged if is_start => Self::UnjudgedStarts(calls),
                Outcome::Unjudged => Self::Unjudged(calls),
                Outcome::RecordedAfterStop => Self::RecordedAfterStop(calls),
                _ => continue,
            });
        }
        Self::sort(&mut findings);
        findings
    }

    /// The calls that should be in a log and are not. The count of skipped rows never resets, so it is a finding only
    /// if a row was skipped at or after `since`.
    #[must_use]
    pub fn of_gaps(account: &Completeness, since: Timestamp) -> Vec<Self> {
        let mut gaps = Vec::new();
        if let count @ 1.. = account.missing {
            gaps.push(Self::Missing { count });
        }
        if let count @ 1.. = account.waiting {
            gaps.push(Self::Waiting { count });
        }
        if let count @ 1.. = account.refused {
            gaps.push(Self::Refused { count });
        }
        if let Some(last_at) = account.last_skipped_at.filter(|at| *at >= since) {
            let count = account.skipped;
            gaps.push(Self::Skipped { count, last_at });
        }
        gaps
    }

    /// The finding about each of these anchored logs, which were not read.
    #[must_use]
    pub fn of_absent_logs(anchors: &[RecordsAnchor], state: &State) -> Vec<Self> {
        let absent = anchors.iter().map(|anchor| Self::AbsentLog {
            count: anchor.size,
            member: state.members.name_of(anchor.node),
            log: anchor.log.clone(),
        });
        absent.collect()
    }

    fn of_contradictions(audit: &RecordAudit) -> Option<Self> {
        let lost = audit.restores.iter().flat_map(RecordRestore::lost_anchors);
        let dates = Vec::from_iter(lost.chain(&audit.contradicted).map(|it| it.anchored_at));
        Some(Self::ContradictedAnchors {
            count: dates.len() as u64,
            first_at: dates.into_iter().min()?,
            has_restore: audit.contradicted.is_empty(),
        })
    }
}

#[doc(hidden)]
impl RecordLog {
    /// The findings of a [review](Self::review) of this log. `absent` are the member's logs that were not read.
    pub fn findings(
        &self,
        audit: &RecordAudit,
        absent: Vec<Finding>,
        now: Timestamp,
    ) -> Result<Vec<Finding>, RecordsError> {
        let account = &audit.completeness;
        let since = *audit.period.start();
        let mut findings = absent;
        findings.extend(Finding::of_contradictions(audit));
        findings.extend(Finding::of_gaps(account, since));

        // Records that contradict an anchor prove nothing about their calls.
        if audit.contradicted.is_empty() {
            findings.extend(Finding::of_calls(&audit.tally));
            findings.extend_from_slice(&audit.overruns);
            for (retraction, withdrawn) in audit.retractions.iter().zip(&audit.withdrawn) {
                findings.push(Finding::Retracted {
                    count: retraction.count(),
                    pruned: (account.pruned + 1)
                        .saturating_sub(*retraction.records().start())
                        .min(retraction.count()),
                    violations: withdrawn.not_allowed,
                    after_stop: withdrawn.after_stop,
                    at: retraction.at(),
                    reason: retraction.reason().to_owned(),
                });
            }
            // An installation's ledger goes on growing, and so corrects its assessments by itself.
            if audit.newer_calls > 0 && account.not_anchored > 0 && self.is_export() {
                findings.push(Finding::NewerThanLedger {
                    count: audit.newer_calls,
                    last_entry_at: audit.last_entry_at,
                });
            }
            findings.extend(self.late_anchors(audit)?);
            findings.extend(self.not_anchored(account, now)?);
        }

        for restore in audit.restores.iter().filter(|it| it.restored_at() > since) {
            findings.push(Finding::Restored {
                lost: restore.lost(),
                restored_at: restore.restored_at(),
                backup_at: restore.backup_at(),
            });
        }
        if let count @ 1.. = account.refused_batches {
            findings.push(Finding::RefusedBatches { count });
        }
        if let count @ 1.. = account.pruned {
            let kept_since = self.recorded_at(count + 1)?.unwrap_or(now);
            if kept_since > since {
                findings.push(Finding::Pruned { count, kept_since });
            }
        }

        Finding::sort(&mut findings);
        Ok(findings)
    }

    /// The finding about the records that no anchor covers, if there are any.
    pub fn not_anchored(
        &self,
        account: &Completeness,
        now: Timestamp,
    ) -> Result<Option<Finding>, RecordsError> {
        if account.not_anchored == 0 {
            return Ok(None);
        }
        let first_at = self.recorded_at(account.anchored.max(account.pruned) + 1)?;
        Ok(first_at.map(|first_at| Finding::NotAnchored {
            count: account.not_anchored,
            first_at,
            is_overdue: first_at.saturating_add(ANCHOR_DUE) <= now,
        }))
    }

    /// The anchored logs of `owners` that are neither this log nor an earlier name of it. `audit` is `None` if there
    /// are no records here. If nothing says whose records these are, every member's logs count.
    #[must_use]
    pub fn absent_logs(
        &self,
        state: &State,
        owners: &[NodeId],
        audit: Option<&RecordAudit>,
    ) -> Vec<RecordsAnchor> {
        let matching = audit.map_or(&[][..], |audit| &audit.verified.anchors);
        let inherited = self.inherited(state).unwrap_or_default();

        let mut owners = owners.to_vec();
        if owners.is_empty() {
            owners.extend(audit.and_then(|audit| audit.member));
        }

        let is_own = |anchor: &RecordsAnchor| {
            owners.is_empty() || owners.contains(&anchor.node) || inherited.contains(anchor)
        };
        // The log's name proves nothing, because the sender can rename it.
        let is_accounted_for = |anchor: &RecordsAnchor| {
            audit.is_some_and(|audit| {
                let lost = audit.restores.iter().flat_map(RecordRestore::lost_anchors);
                let compared = audit.contradicted.iter().chain(&audit.matched);
                let mut known = lost.chain(compared).chain(matching);
                known.any(|known| known == anchor)
            })
        };

        let anchors = state.records.values().flat_map(BTreeMap::values);
        anchors
            .filter(|anchor| is_own(anchor) && !is_accounted_for(anchor))
            .cloned()
            .collect()
    }

    /// Until its first anchor, a record could have been changed without a trace.
    fn late_anchors(&self, audit: &RecordAudit) -> Result<Option<Finding>, RecordsError> {
        let mut anchors = Vec::from_iter(&audit.matched);
        anchors.sort_by_key(|anchor| (anchor.size, anchor.anchored_at));

        let mut count = 0;
        let mut first = None;
        let mut covered = audit.verified.deleted;
        let mut last_anchored_at = Timestamp::EARLIEST;
        for anchor in anchors {
            // The records after an anchor are newer than it, so anchors that follow closely need no search.
            let may_be_late = last_anchored_at.saturating_add(ANCHOR_DUE) < anchor.anchored_at;
            if may_be_late && anchor.size > covered {
                let late = self.count_overdue(covered, anchor)?;
                if late > 0 && first.is_none() {
                    first = self.recorded_at(covered + 1)?.zip(Some(anchor.anchored_at));
                }
                count += late;
            }
            covered = covered.max(anchor.size);
            last_anchored_at = anchor.anchored_at;
        }

        Ok(first.map(|(first_at, anchored_at)| Finding::AnchoredLate {
            count,
            first_at,
            anchored_at,
        }))
    }

    /// Counts the records after `covered` that had waited over a week when `anchor` was signed.
    fn count_overdue(&self, covered: u64, anchor: &RecordsAnchor) -> Result<u64, RecordsError> {
        // A binary search, because the times of recording never go back.
        let mut overdue_until = covered;
        let mut timely_from = anchor.size + 1;
        while overdue_until + 1 < timely_from {
            let middle = overdue_until.midpoint(timely_from);
            let recorded_at = self.recorded_at(middle)?;
            if recorded_at.is_some_and(|at| at.saturating_add(ANCHOR_DUE) < anchor.anchored_at) {
                overdue_until = middle;
            } else {
                timely_from = middle;
            }
        }
        Ok(overdue_until - covered)
    }

    /// `None` if the record is absent or damaged, which is for verification to explain.
    fn recorded_at(&self, record: u64) -> Result<Option<Timestamp>, RecordsError> {
        let line = self.line(record)?;
        let record = line.as_deref().map(StoredRecord::read);
        Ok(record.and_then(Result::ok).map(|it| it.line.timestamp))
    }
}
