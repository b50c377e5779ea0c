//! Which of a group's record logs an audit has read, and which it lacks (REC-19).
//!
//! Only the ledger's anchors say which logs exist. The files beside a copy's records are unsigned, so a log counts as
//! read only if the records hash to one of its anchors.

use std::ops::RangeInclusive;

use super::restores::split;
use crate::chain::line::{Head, Line};
use crate::records::{Finding, RecordAudit, RecordLog, RecordRestore};
use crate::rules::state::State;
use crate::rules::statements::RecordsAnchor;
use crate::values::id::NodeId;
use crate::values::time::Timestamp;

/// What a log's anchors prove it to be.
#[derive(Debug, Clone, Default)]
pub struct LogIdentity {
    /// The latest anchor that the records match or, if they fail verification, should match. It names their member and their log.
    pub anchor: Option<RecordsAnchor>,
    /// All anchors of the log in its own ledger. After a restore or a handover, they have several names.
    known: Vec<RecordsAnchor>,
    /// The last record; `None` if the records did not verify.
    head: Option<Head>,
}

impl LogIdentity {
    /// `owner` is given for an installation's own log, whose unsigned files can be trusted.
    #[must_use]
    pub fn of(audit: &RecordAudit, owner: Option<NodeId>) -> Self {
        // An anchor among pruned records is accepted unchecked, so it proves nothing.
        let is_proof =
            |it: &&RecordsAnchor| it.size > audit.verified.deleted || owner == Some(it.node);
        let proofs = Vec::from_iter(audit.matched.iter().filter(is_proof));
        let is_related = |other: &&RecordsAnchor| {
            let stem = split(&other.log).0;
            owner == Some(other.node)
                || proofs
                    .iter()
                    .any(|it| it.node == other.node && split(&it.log).0 == stem)
        };

        let lost = audit.restores.iter().flat_map(RecordRestore::lost_anchors);
        let related = audit.matched.iter().chain(lost).filter(is_related);
        let all = related
            .chain(&audit.verified.anchors)
            .chain(&audit.contradicted);
        let latest = proofs
            .iter()
            .copied()
            .max_by_key(|it| (it.anchored_at, it.size));
        Self {
            known: all.cloned().collect(),
            anchor: latest.or(audit.contradicted.first()).cloned(),
            head: audit.contradicted.is_empty().then_some(audit.verified.head),
        }
    }

    /// The identity of records that failed verification. What they claim to be only says in whose row the failure
    /// belongs, and keeps the same log from being reported as absent too.
    #[must_use]
    pub fn of_damaged(claimed: Vec<RecordsAnchor>) -> Self {
        Self {
            anchor: claimed.iter().max_by_key(|it| it.anchored_at).cloned(),
            known: claimed,
            head: None,
        }
    }

    /// Orders the states of one log. Of those that an audit is given, it counts the greatest.
    #[must_use]
    pub fn recency(&self) -> (Option<Timestamp>, u64) {
        let anchored_at = self.anchor.as_ref().map(|anchor| anchor.anchored_at);
        (anchored_at, self.head.map_or(0, |head| head.seq))
    }

    /// Returns whether this is the same log as `later`, whose records are in `log`.
    #[must_use]
    pub fn is_state_of(&self, later: &Self, log: &RecordLog) -> bool {
        let (Some(head), Some(_)) = (self.head, later.head) else {
            return false;
        };
        if let Some(anchor) = &self.anchor {
            return later.has_name_of(anchor);
        }
        // If the line can't be read, both are counted, which hides nothing.
        let line = log.line(head.seq).ok().flatten();
        line.is_some_and(|line| Line::decode(&line).is_ok_and(|it| it.entry_hash == head.hash))
    }

    fn has_name_of(&self, anchor: &RecordsAnchor) -> bool {
        let mut known = self.known.iter();
        known.any(|it| it.node == anchor.node && it.log == anchor.log)
    }

    fn later_anchor(&self, state: &State) -> Option<RecordsAnchor> {
        let own = self.anchor.as_ref()?;
        let latest = state.records.get(&own.node)?.get(&own.log)?;
        (latest.size > own.size && !self.known.contains(latest)).then(|| latest.clone())
    }
}

/// One row in an audit's table of logs.
#[derive(Debug, Clone, PartialEq, Eq)]
#[allow(missing_docs, reason = "internal")]
pub enum LogRow {
    /// The log with this `index` was read. `later` is its latest anchor, if that is newer than its copy.
    Read {
        index: usize,
        later: Option<RecordsAnchor>,
    },
    /// The latest anchor of a log that was not read.
    Absent(RecordsAnchor),
    /// A member that has no log of its own in the ledger.
    NoLog(NodeId),
}

impl LogRow {
    /// The rows of the logs that were `read`, and of everyone who was a member in `period`. They are in the order of
    /// the members, and the logs without an owner come last.
    #[must_use]
    pub fn all(
        state: &State,
        period: &RangeInclusive<Timestamp>,
        read: &[&LogIdentity],
    ) -> Vec<Self> {
        let rows_of = |owner: Option<NodeId>| {
            let mut rows = Vec::new();
            for (index, log) in read.iter().enumerate() {
                if log.anchor.as_ref().map(|anchor| anchor.node) == owner {
                    let later = log.later_anchor(state);
                    rows.push(Self::Read { index, later });
                }
            }
            rows
        };

        let mut rows = Vec::new();
        for (node, member) in state.members.ever() {
            let mut own = rows_of(Some(node));
            let was_member = member.joined_at <= *period.end()
                && member.left_at.is_none_or(|left| left >= *period.start());
            if was_member {
                let anchors = state
                    .records
                    .get(&node)
                    .into_iter()
                    .flat_map(|logs| logs.values());
                let absent = anchors.filter(|it| !read.iter().any(|log| log.has_name_of(it)));
                own.extend(absent.cloned().map(Self::Absent));
                if own.is_empty() {
                    own.push(Self::NoLog(node));
                }
            }
            rows.extend(own);
        }
        rows.extend(rows_of(None));
        rows
    }

    /// The finding about this row, among the logs that were `read`.
    #[must_use]
    pub fn finding(
        &self,
        state: &State,
        period_end: Timestamp,
        read: &[&LogIdentity],
    ) -> Option<Finding> {
        match self {
            Self::Absent(anchor) => {
                Finding::of_absent_logs(std::slice::from_ref(anchor), state).pop()
            }
            Self::NoLog(_) => None,
            Self::Read { index, later } => {
                let log = read.get(*index)?;
                let anchor = log.anchor.as_ref()?;
                let count = later.as_ref()?.size.saturating_sub(log.head?.seq);
                // The anchor dates the copy. Its ledger's last entry would not, because a member can pair a newer
                // ledger with older records.
                (count > 0 && anchor.anchored_at < period_end).then(|| Finding::LaterRecords {
                    count,
                    member: state.members.name_of(anchor.node),
                    log: anchor.log.clone(),
                    anchored_at: anchor.anchored_at,
                })
            }
        }
    }
}
