//! Write failures and retries.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "it reckons with the time that passes"
)]

use std::time::{Duration, Instant};

use super::LedgerError;
use crate::storage::{LockTimeout, OpenError, UpstreamError};

/// The bounds of the exponential backoff between retries after a failure.
const SHORTEST: Duration = Duration::from_millis(200);
const LONGEST: Duration = Duration::from_secs(3);

/// A problem that keeps the writer from using the ledger.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WriteTrouble {
    /// The stable code.
    pub code: &'static str,
    /// The problem.
    pub message: String,
    /// Advice for the user.
    pub hint: String,
}

/// Tracks the writer's failures, and schedules its retries.
#[derive(Debug, Default)]
pub(super) struct Failures {
    /// Since when another process has been holding the write lock.
    busy_since: Option<Instant>,
    /// When to try again, and how long to wait after that.
    next: Option<(Instant, Duration)>,
}

impl Failures {
    /// Returns whether it is time to retry; `None` if there is no failure to retry.
    pub(super) fn is_due(&self, now: Instant) -> Option<bool> {
        self.next.map(|(next, _)| now >= next)
    }

    /// Records that the write lock was acquired, so no other process is holding it.
    pub(super) fn lock_acquired(&mut self) {
        self.busy_since = None;
    }

    /// Records a success. Returns whether that ends a reported failure.
    pub(super) fn end(&mut self) -> bool {
        self.busy_since = None;
        self.next.take().is_some()
    }

    /// Records the failure of an operation that began at `since`, and returns the trouble to report, if any. Unless
    /// writes are already failing, a lock that another process holds is trouble only once `wait` has passed.
    pub(super) fn add(
        &mut self,
        error: &LedgerError,
        wait: LockTimeout,
        since: Instant,
        now: Instant,
    ) -> Option<WriteTrouble> {
        if is_busy(error) {
            let since = *self.busy_since.get_or_insert(since);
            let timeout = match wait {
                LockTimeout::No => Duration::ZERO,
                LockTimeout::For(timeout) => timeout,
            };
            if self.next.is_none() && now.saturating_duration_since(since) < timeout {
                return None;
            }
        } else if !is_ledger_failure(error) {
            return None;
        }

        let pause = self.next.map_or(SHORTEST, |(_, pause)| pause);
        self.next = Some((now + pause, (pause * 2).min(LONGEST)));
        let hint = match error {
            LedgerError::Clock(error) => error.hint(),
            _ => "writes are unavailable; retrying".to_owned(),
        };
        Some(WriteTrouble {
            code: error.code(),
            message: error.to_string(),
            hint,
        })
    }
}

fn is_busy(error: &LedgerError) -> bool {
    match error {
        LedgerError::Open(OpenError::InUse { .. }) => true,
        LedgerError::Open(OpenError::Upstream(error)) => {
            matches!(**error, UpstreamError::InUse { .. })
        }
        _ => false,
    }
}

/// Returns whether the error is a problem with the ledger or the clock, as opposed to the submitted command.
const fn is_ledger_failure(error: &LedgerError) -> bool {
    matches!(
        error,
        LedgerError::Open(_)
            | LedgerError::Replay(_)
            | LedgerError::Append(_)
            | LedgerError::Clock(_)
            | LedgerError::Io(_)
            | LedgerError::OutOfStep
    )
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use super::*;
    use crate::rules::Refusal;

    #[test]
    fn a_busy_lock_is_tolerated_until_the_timeout_and_retries_back_off() {
        let mut failures = Failures::default();
        let busy = LedgerError::Open(OpenError::InUse {
            path: PathBuf::new(),
            pid: None,
        });
        let start = Instant::now();
        let after = |millis| start + Duration::from_millis(millis);
        let wait = LockTimeout::For(Duration::from_secs(2));
        let is_trouble = |failures: &mut Failures, error: &LedgerError, since, now| {
            let trouble = failures.add(error, wait, after(since), after(now));
            trouble.is_some()
        };

        assert!(!is_trouble(&mut failures, &busy, 0, 0));
        assert!(!is_trouble(&mut failures, &busy, 1_999, 1_999));
        assert_eq!(failures.is_due(after(1_999)), None);
        failures.lock_acquired();
        let was_free_between = !is_trouble(&mut failures, &busy, 2_500, 2_500);
        assert!(was_free_between);
        failures.lock_acquired();
        assert!(is_trouble(&mut failures, &busy, 2_500, 4_500));

        let mut last = 4_500;
        for pause in [200, 400, 800, 1_600, 3_000, 3_000] {
            assert_eq!(failures.is_due(after(last + pause - 1)), Some(false));
            last += pause;
            assert_eq!(failures.is_due(after(last)), Some(true));
            assert!(is_trouble(
                &mut failures,
                &LedgerError::OutOfStep,
                last,
                last
            ));
        }

        failures.lock_acquired();
        assert!(
            failures.is_due(after(last)).is_some(),
            "it can be read, not written"
        );
        assert!(failures.end());
        assert!(!failures.end());
        assert_eq!(failures.is_due(after(last)), None);
        let refused = LedgerError::Refused(Refusal::Founders);
        assert!(!is_trouble(&mut failures, &refused, last, last));
    }
}
