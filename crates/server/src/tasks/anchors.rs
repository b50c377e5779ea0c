//! Anchors the records with the member's machine key: at an interval, after a confirmed stop, and at shutdown.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{sleep, timeout};

use crate::blocking::blocking;
use crate::codes;
use crate::error::HttpError;
use crate::service::Service;
use althing::Timestamp;
use althing::records::{RecordLog, VerifyLogError};
use althing::values::time::Seconds;
use althing_hosting::NodeError;
use althing_hosting::internal::{AnchorOccasion, AnchorProgress, EnforcementPoints, NextAnchor};

/// How often the server checks whether an anchor is due, unless the anchor interval is shorter.
const POLL: Duration = Duration::from_secs(600);
const WHILE_WAITING: Duration = Duration::from_secs(10);
const AFTER_FAILURE: Duration = Duration::from_secs(3_600);

/// The error codes of a host that refuses to sign because it has just started or was restored. These are retried soon.
const NOT_YET: [&str; 2] = [codes::HOST_STARTING, codes::RESTORE_WAITING];

/// Enough attempts at shutdown to outlast the three seconds in which a newly started host writes nothing.
const SHUTDOWN_ATTEMPTS: u32 = 8;

/// The inputs for deciding whether to anchor the new records.
#[derive(Clone, Copy)]
struct Facts {
    now: Timestamp,
    last_anchor: Option<Timestamp>,
    last_confirmation: Option<Timestamp>,
    interval: Seconds,
    is_shutdown: bool,
    has_lost_anchor: bool,
}

/// Returns why an anchor is due, if one is.
fn occasion(facts: Facts) -> Option<AnchorOccasion> {
    let last = facts.last_anchor;
    let has_passed = last.is_none_or(|last| last.saturating_add(facts.interval) <= facts.now);
    let is_routine = has_passed || facts.has_lost_anchor;
    let has_stop = facts.last_confirmation >= facts.last_anchor;

    if facts.is_shutdown {
        // Each anchor reveals how many records there are. An operator who sets an interval of more than a day wants to
        // reveal that rarely, so a shutdown alone then causes no anchor.
        let is_due = is_routine || has_stop || facts.interval <= Seconds::DAY;
        is_due.then_some(AnchorOccasion::Shutdown)
    } else if is_routine {
        Some(AnchorOccasion::Routine)
    } else {
        has_stop.then_some(AnchorOccasion::Stop)
    }
}

pub(crate) async fn run(service: Arc<Service>) {
    let poll = POLL.min(Duration::from_secs(service.anchor_interval.get().max(1)));
    loop {
        let pause = match anchor_if_due(&service, false).await {
            Ok(AnchorProgress::NotNeeded | AnchorProgress::Recorded) => poll,
            Ok(AnchorProgress::Kept) => poll.min(WHILE_WAITING),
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

async fn anchor_if_due(
    service: &Arc<Service>,
    is_shutdown: bool,
) -> Result<AnchorProgress, HttpError> {
    if service.machine.is_none() {
        return Ok(AnchorProgress::NotNeeded);
    }
    let service = Arc::clone(service);
    let work = move || {
        let progress = anchor_on_schedule(&service, is_shutdown)?;
        if !is_shutdown {
            verify_if_overdue(&service)?;
        }
        Ok(progress)
    };
    match blocking(work).await {
        Ok(Ok(progress)) => Ok(progress),
        Ok(Err(NodeError::Records(error))) => Err(not_verified(error)),
        Ok(Err(error)) => Err(error.into()),
        Err(error) => Err(HttpError::internal("records.anchor", error.detail)),
    }
}

fn anchor_on_schedule(service: &Service, is_shutdown: bool) -> Result<AnchorProgress, NodeError> {
    let node = &service.node;
    let state = node.ledger().state()?;
    let account = RecordLog::at(&service.dir).completeness(&state, &[], None, None)?;
    if account.not_anchored == 0 {
        return Ok(AnchorProgress::NotNeeded);
    }

    let next = NextAnchor::of(node, None)?;
    if next.has_to_wait() {
        return Ok(AnchorProgress::Kept);
    }
    let facts = Facts {
        now: node.ledger().now(),
        last_anchor: next.last.as_ref().map(|last| last.anchored_at),
        last_confirmation: EnforcementPoints::of(node).last_confirmed_at(),
        interval: service.anchor_interval,
        is_shutdown,
        has_lost_anchor: next.replaces_lost,
    };
    let occasion = match occasion(facts) {
        Some(occasion) if next.is_affordable => occasion,
        _ => return Ok(AnchorProgress::NotNeeded),
    };

    let progress = next.submit(occasion)?;
    if progress != AnchorProgress::NotNeeded {
        tracing::info!(
            records = account.records(),
            "signed the head of the records"
        );
    }
    Ok(progress)
}

/// Every anchor postpones the routine one, so a server that restarts each day would otherwise never make a full pass.
fn verify_if_overdue(service: &Service) -> Result<(), NodeError> {
    let node = &service.node;
    let Some(since) = RecordLog::at(&service.dir).resumed_since() else {
        return Ok(());
    };
    if since.saturating_add(service.anchor_interval) <= node.ledger().now() {
        NextAnchor::of(node, None)?.verify(&*node.ledger().state()?)?;
    }
    Ok(())
}

fn not_verified(error: VerifyLogError) -> HttpError {
    match error {
        VerifyLogError::Records(error) => HttpError::from(&error),
        error => HttpError::conflict(
            error.code(),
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
    fn an_anchor_is_due_by_the_interval_or_a_shutdown() {
        use AnchorOccasion::{Routine, Shutdown, Stop};
        let hour = |count: u64| Timestamp::from_micros(count * 3_600_000_000).unwrap();

        // Hours since the last anchor, the interval, a shutdown, a newer confirmation.
        for (hours, interval, is_shutdown, has_confirmed, expected) in [
            (23, "1d", false, false, None),
            (24, "1d", false, false, Some(Routine)),
            (24, "1d", false, true, Some(Routine)),
            (1, "1d", true, false, Some(Shutdown)),
            (1, "1h", false, false, Some(Routine)),
            (48, "30d", true, false, None),
            (720, "30d", true, false, Some(Shutdown)),
            (1, "30d", false, true, Some(Stop)),
        ] {
            let facts = Facts {
                now: hour(10 + hours),
                last_anchor: Some(hour(10)),
                last_confirmation: Some(hour(if has_confirmed { 11 } else { 9 })),
                interval: interval.parse().unwrap(),
                is_shutdown,
                has_lost_anchor: false,
            };
            let case = (hours, interval, is_shutdown);
            assert_eq!(occasion(facts), expected, "{case:?}");

            let after_loss = Facts {
                has_lost_anchor: true,
                ..facts
            };
            assert!(occasion(after_loss).is_some(), "{case:?}");
        }
    }
}
