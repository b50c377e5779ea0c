//! Describes how complete a record log is. `records verify`, the status and the report share this wording.

use crate::layout::time;
use crate::text::plural;
use althing::records::Completeness;
use althing::{Seconds, Timestamp};

/// Calls that should be in the records and are not.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecordGap {
    /// A damaged record keeps all later ones out.
    Damaged,
    Missing(u64),
    Waiting(u64),
    Refused(u64),
    Skipped {
        rows: u64,
        last_at: Timestamp,
    },
    /// Records that have waited too long for an anchor, and so could be removed without a trace.
    Unanchored {
        count: u64,
        since: Timestamp,
    },
}

/// The ways to go on with damaged records. The persons' keys stay in place, so an erasure still reaches the old records.
pub const AFTER_DAMAGE: &str = "restore a backup, or start a new log: move `ledger` and `anchor.json` out of the folder \
    `records`, and after the next record run `althing records anchor --log NEW-NAME`";

/// How long records may wait for an anchor. A server signs one every day by default.
pub const ANCHOR_DUE: Seconds = Seconds::days(7);

impl RecordGap {
    /// The gaps in a log. The count of skipped rows never resets, so it is a gap only if a row was skipped at or after
    /// `since`.
    pub fn all(account: &Completeness, since: Timestamp) -> Vec<Self> {
        let mut gaps = Vec::new();
        if account.missing > 0 {
            gaps.push(Self::Missing(account.missing));
        }
        if account.waiting > 0 {
            gaps.push(Self::Waiting(account.waiting));
        }
        if account.refused > 0 {
            gaps.push(Self::Refused(account.refused));
        }
        if let Some(last_at) = account.last_skipped_at.filter(|at| *at >= since) {
            let rows = account.skipped;
            gaps.push(Self::Skipped { rows, last_at });
        }
        gaps
    }

    pub fn sentence(self) -> String {
        match self {
            Self::Damaged => format!(
                "A record is damaged, so nothing can be recorded, backed up or erased here. `althing records verify` \
                 names it. To go on, {AFTER_DAMAGE}."
            ),
            Self::Missing(count) => format!(
                "The records are damaged: {} missing or replaced. Run `althing records verify` for \
                 the cause. To go on, restore a backup, or anchor a new log with \
                 `althing records anchor --log NEW-NAME`.",
                counted(count, "record")
            ),
            Self::Waiting(count) => format!(
                "{} waiting in the Python package's spool on this machine. The program delivers \
                 its spool when it reaches its server; `althing_ledger.deliver()` does so now.",
                counted(count, "record")
            ),
            Self::Refused(count) => format!(
                "{} not in the log, because a server refused the request. The files are in \
                 `spool/*/refused` in the state directory; correct them and move them to `waiting`.",
                counted(count, "record")
            ),
            Self::Unanchored { count, since } => format!(
                "{} not anchored, the oldest since {}. They log what ran or was denied here, and could be \
                 changed without a trace. To anchor them: althing records anchor",
                counted(count, "record"),
                time(since)
            ),
            Self::Skipped { rows, last_at } => format!(
                "Imports have skipped {} that they could not read, most recently on {}. The output \
                 of `althing record` has the cause.",
                plural(rows as usize, "row"),
                time(last_at)
            ),
        }
    }
}

fn counted(count: u64, noun: &str) -> String {
    let verb = if count == 1 { "is" } else { "are" };
    format!("{} {verb}", plural(count as usize, noun))
}

/// The counts with their labels. The anchored and unanchored counts always appear; the others only if nonzero.
pub fn counts(account: &Completeness) -> Vec<(&'static str, u64)> {
    let mut counts = vec![
        ("anchored", account.anchored),
        ("not yet anchored", account.not_anchored),
    ];
    let others = [
        ("waiting on this machine", account.waiting),
        ("refused", account.refused),
        ("skipped", account.skipped),
        ("refused batches of spans", account.refused_batches),
        ("missing", account.missing),
        ("lost in a restore", account.lost),
        ("pruned", account.pruned),
    ];
    counts.extend(others.into_iter().filter(|(_, count)| *count > 0));
    counts
}

/// All the counts as one sentence.
pub fn summary(account: &Completeness) -> String {
    let counts = counts(account).into_iter();
    let counts = Vec::from_iter(counts.map(|(label, count)| format!("{count} {label}")));
    format!("Records: {}.", counts.join(", "))
}

/// Says what the anchor proves, and what it leaves open.
pub fn coverage(account: &Completeness) -> String {
    let Some(anchored_at) = account.anchored_at else {
        return "No anchor covers the records, so they could have been changed or removed without a trace."
            .to_owned();
    };
    format!(
        "The anchor of {} covers the records up to number {}. Later ones could have been changed \
         or removed without a trace.",
        time(anchored_at),
        account.anchored
    )
}
