//! Anchors the records with the member's machine key: at an interval, after a confirmed stop, and at shutdown.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{sleep, timeout};

use crate::blocking::blocking;
use crate::codes;
use crate::error::HttpError;
use crate::service::Service;
use althing::Command;
use althing::Timestamp;
use althing::records::{RecordLog, VerifyLogError};
use althing::values::time::Seconds;
use althing_hosting::internal::{EnforcementPoints, Replication, UnrecordedAnchor};
use althing_hosting::{MachineKey, Node, NodeError};

/// How often the server checks whether an anchor is due, unless the anchor interval is shorter.
const POLL: Duration = Duration::from_secs(600);
const WHILE_WAITING: Duration = Duration::from_secs(10);
const AFTER_FAILURE: Duration = Duration::from_secs(3_600);

/// The error codes of a host that refuses to sign because it has just started or was restored. These are retried soon.
const NOT_YET: [&str; 2] = [codes::HOST_STARTING, codes::RESTORE_WAITING];

/// Enough attempts at shutdown to outlast the three seconds in which a newly started host writes nothing.
const SHUTDOWN_ATTEMPTS: u32 = 8;

/// How many statements of a member's daily budget (CON-16) frequent anchors must leave for proposals. Without this
/// reserve, a service that keeps restarting could use up the whole budget.
const RESERVE: u32 = 50;

/// How many statements even a log's daily anchor leaves, so that a member with many machines can still sign a stop.
const DAILY_RESERVE: u32 = 20;

enum Progress {
    /// No anchor is due any more.
    Done,
    /// An anchor waits in the outbox.
    Kept,
}

/// The inputs for deciding whether to anchor the new records.
#[derive(Clone, Copy)]
struct Facts {
    now: Timestamp,
    last_anchor: Option<Timestamp>,
    last_confirmation: Option<Timestamp>,
    interval: Seconds,
    statements_left: u32,
    is_shutdown: bool,
    has_lost_anchor: bool,
}

fn is_due(facts: Facts) -> bool {
    let has_passed = |period| {
        let last = facts.last_anchor;
        last.is_none_or(|last| last.saturating_add(period) <= facts.now)
    };
    // Each anchor reveals how many records there are. An operator who sets an interval of more than a day wants to
    // reveal that rarely, so a shutdown alone then causes no anchor.
    let is_closing = facts.is_shutdown && facts.interval <= Seconds::DAY;
    let is_wanted = has_passed(facts.interval)
        || is_closing
        || facts.has_lost_anchor
        || facts.last_confirmation >= facts.last_anchor;
    let reserve = if has_passed(Seconds::DAY) {
        DAILY_RESERVE
    } else {
        RESERVE
    };
    is_wanted && facts.statements_left > reserve
}

pub(crate) async fn run(service: Arc<Service>) {
    let poll = POLL.min(Duration::from_secs(service.anchor_interval.get().max(1)));
    loop {
        let pause = match anchor_if_due(&service, false).await {
            Ok(Progress::Done) => poll,
            Ok(Progress::Kept) => poll.min(WHILE_WAITING),
            Err(error) if NOT_YET.contains(&error.code) => poll.min(WHILE_WAITING),
            Err(error) => {
                warn(&error);
                AFTER_FAILURE
            }
        };
        sleep(pause).await;
    }
}

/// Anchors what was recorded since the last anchor, unless that takes longer than `limit`.
pub(crate) async fn at_shutdown(service: &Arc<Service>, limit: Duration) {
    let attempts = async {
        for _ in 1..SHUTDOWN_ATTEMPTS {
            match anchor_if_due(service, true).await {
                Err(error) if NOT_YET.contains(&error.code) => {
                    sleep(Duration::from_millis(500)).await;
                }
                outcome => return outcome,
            }
        }
        anchor_if_due(service, true).await
    };
    match timeout(limit, attempts).await {
        Ok(Ok(_)) => {}
        Ok(Err(error)) => warn(&error),
        Err(_) => tracing::warn!("the records were not anchored in time"),
    }
}

fn warn(error: &HttpError) {
    let HttpError { code, detail, .. } = error;
    tracing::warn!(code, detail, "the records could not be anchored");
}

async fn anchor_if_due(service: &Arc<Service>, is_shutdown: bool) -> Result<Progress, HttpError> {
    let Some(machine) = &service.machine else {
        return Ok(Progress::Done);
    };
    let records = RecordLog::at(&service.dir);
    let view = service.view().await?;
    let account = records.completeness(&view.state, &[], None, None);
    let account = account.map_err(|error| HttpError::from(&error))?;
    if account.not_anchored == 0 {
        return Ok(Progress::Done);
    }

    // The key may have been rotated since the server started.
    let current = MachineKey::of_member(machine.key_store(), &view.state);
    let current = current.ok().flatten();
    let key = current.as_ref().unwrap_or(machine).open();
    let key = key.map_err(|error| HttpError::from(&error))?;
    let node = key.head_signer(&view.state)?;

    let name = records.name(&view.state);
    let name = name.map_err(|error| HttpError::from(&error))?;
    let unrecorded = Replication::of(&service.node).unrecorded_anchor(node, &name, &view.state);
    if matches!(unrecorded, Some(UnrecordedAnchor::Kept(_))) {
        // A longer anchor would supersede the kept one, and hide any change to the records in between.
        return Ok(Progress::Kept);
    }

    let last = view.state.records.get(&node).and_then(|it| it.get(&name));
    let member = view.state.members.get(node);
    let facts = Facts {
        now: view.time(),
        last_anchor: last.map(|last| last.anchored_at),
        last_confirmation: EnforcementPoints::of(&service.node).last_confirmed_at(),
        interval: service.anchor_interval,
        statements_left: member.map_or(0, |member| member.statements_left(view.time())),
        is_shutdown,
        has_lost_anchor: unrecorded.is_some(),
    };
    if !is_due(facts) {
        return Ok(Progress::Done);
    }

    let state = Arc::clone(&view.state);
    let log = records.clone();
    let verified = blocking(move || log.verify(&state, &[node], None)).await;
    let verified = verified.map_err(|error| HttpError::internal("records.anchor", error.detail))?;
    let tree = verified.map_err(not_verified)?.tree;
    if last.is_some_and(|last| tree.size <= last.size) {
        return Ok(Progress::Done);
    }

    service.on_node(|node| node.signing_time()).await?;
    let signed = key.anchor(name, tree, &view.state, view.time())?;
    records.bind(&view.state, signed.content());
    let anchor = Command::AnchorRecords(signed);
    let progress = service
        .on_node(move |node| deliver(node, anchor, is_shutdown))
        .await?;
    tracing::info!(records = tree.size, "signed the head of the records");
    Ok(progress)
}

fn deliver(node: &Node, anchor: Command, is_shutdown: bool) -> Result<Progress, NodeError> {
    if is_shutdown && Replication::of(node).keep_for_next_start(&anchor)? {
        return Ok(Progress::Kept);
    }
    match node.submit(&[anchor]) {
        Ok(_) => Ok(Progress::Done),
        Err(error) if error.is_kept() => Ok(Progress::Kept),
        Err(error) => Err(error),
    }
}

fn not_verified(error: VerifyLogError) -> HttpError {
    match error {
        VerifyLogError::Records(error) => HttpError::from(&error),
        error => HttpError::conflict(
            "records.other",
            format!(
                "{error}; if another server of this member anchors that name, pass --record-log NAME"
            ),
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_anchor_is_due_by_the_interval_or_a_shutdown_and_within_the_budget() {
        let hour = |count: u64| Timestamp::from_micros(count * 3_600_000_000).unwrap();

        // Hours since the last anchor, the interval, statements left, a shutdown, a newer confirmation.
        for (hours, interval, statements_left, is_shutdown, has_confirmed, expected) in [
            (23, "1d", 100, false, false, false),
            (24, "1d", 100, false, false, true),
            (24, "1d", 21, false, false, true),
            (24, "1d", 20, false, false, false),
            (24, "1d", 0, true, false, false),
            (1, "1d", 51, true, false, true),
            (1, "1d", 50, true, false, false),
            (1, "1h", 51, false, false, true),
            (1, "1h", 50, false, false, false),
            (48, "30d", 100, true, false, false),
            (720, "30d", 100, true, false, true),
            (1, "30d", 100, false, true, true),
        ] {
            let facts = Facts {
                now: hour(10 + hours),
                last_anchor: Some(hour(10)),
                last_confirmation: Some(hour(if has_confirmed { 11 } else { 9 })),
                interval: interval.parse().unwrap(),
                statements_left,
                is_shutdown,
                has_lost_anchor: false,
            };
            let case = (hours, interval, statements_left, is_shutdown);
            assert_eq!(is_due(facts), expected, "{case:?}");

            let after_loss = Facts {
                has_lost_anchor: true,
                ..facts
            };
            assert_eq!(
                is_due(after_loss),
                expected || statements_left > 50,
                "{case:?}"
            );
        }
    }
}
