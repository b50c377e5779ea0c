//! Describes how complete a record log is. `records verify`, the status and the report share this wording.

use crate::layout::time;
use althing::records::Completeness;

/// The ways to go on with damaged records. The persons' keys stay in place, so an erasure still reaches the old records.
pub const AFTER_DAMAGE: &str = "restore a backup, or start a new log: move `ledger` and `anchor.json` out of the folder \
    `records`, and after the next record run `althing records anchor --log NEW-NAME`";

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
    if account.not_anchored == 0 {
        return format!(
            "The anchor of {} covers all of them. Any that were recorded after it could have been removed \
             without a trace.",
            time(anchored_at)
        );
    }
    format!(
        "The anchor of {} covers the records up to number {}. Later ones could have been changed \
         or removed without a trace.",
        time(anchored_at),
        account.anchored
    )
}
