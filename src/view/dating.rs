//! Chooses the timestamp of new entries, and detects a clock that can't be trusted.
//!
//! Timestamps never decrease, so a single entry from a clock that is far ahead would block writes until that time.

use std::sync::OnceLock;
use std::time::Duration;

use crate::values::codes;
use crate::values::time::{Seconds, Timestamp};
use crate::view::clock::running_time;

/// How far a ledger's head may be ahead of the writer's clock.
pub const MAX_CLOCK_LEAD: Seconds = Seconds::FIVE_MINUTES;

/// How far a clock may differ from the time elapsed since it was first trusted.
pub(crate) const MAX_CLOCK_JUMP: Seconds = Seconds::DAY;

/// How old the last entry may be before a person has to confirm that the clock is right.
pub const MAX_SILENCE: Seconds = Seconds::days(90);

/// Why the machine's clock is not trusted. Nothing is written then.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ClockError {
    /// The last entry lies more than five minutes in this clock's future.
    #[error(
        "the last entry is dated {head}, more than five minutes ahead of this machine's clock ({now})"
    )]
    HeadInFuture {
        /// The last entry's timestamp.
        head: Timestamp,
        /// The machine's time.
        now: Timestamp,
    },
    /// The clock is more than a day away from where it should be.
    #[error(
        "this machine's clock says {now}, but it has jumped: by the elapsed time it should be \
         about {expected}"
    )]
    Jumped {
        /// The expected time.
        expected: Timestamp,
        /// The machine's time.
        now: Timestamp,
    },
    /// The clock cannot be checked, because the last entry is more than 90 days old.
    #[error(
        "the last entry is dated {head}, and this machine's clock says {now}, more than 90 days later: \
         the time has to be confirmed"
    )]
    Unconfirmed {
        /// The last entry's timestamp.
        head: Timestamp,
        /// The machine's time.
        now: Timestamp,
    },
}

impl ClockError {
    /// The stable code.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        match self {
            Self::HeadInFuture { .. } => codes::CLOCK_HEAD_IN_FUTURE,
            Self::Jumped { .. } => codes::CLOCK_JUMPED,
            Self::Unconfirmed { .. } => "clock.unconfirmed",
        }
    }

    /// Returns advice on how to fix the problem.
    #[must_use]
    pub fn hint(&self) -> String {
        match self {
            Self::HeadInFuture { head, .. } => format!(
                "correct this machine's clock. If it is right, that entry was written with a wrong clock, and \
                 nothing can be dated before it. `althing stop` works as usual; for anything else, continue with \
                 --now {head}, or from a backup taken before that entry"
            ),
            Self::Jumped { .. } => {
                "correct this machine's clock; if it is right, restart the program (for an injected clock, call \
                 `Ledger::trust_clock`)".to_owned()
            }
            Self::Unconfirmed { now, .. } => {
                format!("if the clock is right, confirm it with --now {now}")
            }
        }
    }
}

/// Returns the timestamp for the entries that follow one dated `head`: the clock's reading `now`, but never before
/// `head`. `expected` is what the clock should read by the elapsed time, if it was trusted before (WRITE-3).
///
/// # Errors
/// [`ClockError`] if the clock is not trusted.
pub fn time_after(
    head: Timestamp,
    now: Timestamp,
    expected: Option<Timestamp>,
) -> Result<Timestamp, ClockError> {
    let is_after = |one: Timestamp, other: Timestamp, by| one > other.saturating_add(by);
    match expected {
        Some(expected)
            if is_after(now, expected, MAX_CLOCK_JUMP)
                || is_after(expected, now, MAX_CLOCK_JUMP) =>
        {
            return Err(ClockError::Jumped { expected, now });
        }
        None if is_after(now, head, MAX_SILENCE) => {
            return Err(ClockError::Unconfirmed { head, now });
        }
        _ => {}
    }

    if is_after(head, now, MAX_CLOCK_LEAD) {
        return Err(ClockError::HeadInFuture { head, now });
    }
    Ok(now.max(head))
}

/// The first trusted reading of the wall clock, and the monotonic time at that moment. They reveal later clock jumps.
#[derive(Debug, Default)]
pub(crate) struct ClockBaseline(OnceLock<(Timestamp, Duration)>);

impl ClockBaseline {
    /// Records `now` as the trusted reading, unless there already is one.
    pub(crate) fn note(&self, now: Timestamp) {
        self.0.get_or_init(|| (now, running_time()));
    }

    /// Returns what the wall clock should read now: the trusted reading plus the elapsed time.
    pub(crate) fn expected(&self) -> Option<Timestamp> {
        let (then, running) = self.0.get()?;
        let passed = running_time().saturating_sub(*running);
        Some(then.saturating_add(Seconds::new(passed.as_secs())?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: u64 = 60;
    const DAY: u64 = 86_400;

    /// Returns the time `seconds` after a fixed start.
    fn at(seconds: u64) -> Timestamp {
        let start: Timestamp = "2026-05-04T09:30:00.000000Z".parse().unwrap();
        start.saturating_add(Seconds::new(seconds).unwrap())
    }

    #[test]
    fn a_clock_is_trusted_only_if_it_agrees_with_the_ledger_and_the_elapsed_time() {
        // The head's time, the clock's reading, its expected reading, and the resulting timestamp or error.
        let cases = [
            (0, 0, None, Ok(0)),
            (0, 7, None, Ok(7)),
            (5 * MINUTE, 0, None, Ok(5 * MINUTE)),
            (5 * MINUTE + 1, 0, None, Err("clock.head-in-future")),
            (0, 90 * DAY, None, Ok(90 * DAY)),
            (0, 90 * DAY + 1, None, Err("clock.unconfirmed")),
            (0, 3_650 * DAY, None, Err("clock.unconfirmed")),
            // A long-running process needs no confirmation.
            (0, 200 * DAY, Some(200 * DAY), Ok(200 * DAY)),
            (0, 201 * DAY, Some(200 * DAY), Ok(201 * DAY)),
            (0, 201 * DAY + 1, Some(200 * DAY), Err("clock.jumped")),
            (0, 199 * DAY, Some(200 * DAY), Ok(199 * DAY)),
            (0, 199 * DAY - 1, Some(200 * DAY), Err("clock.jumped")),
            (DAY, 0, Some(0), Err("clock.head-in-future")),
            (DAY, 0, Some(DAY + 1), Err("clock.jumped")),
        ];

        for (head, now, expected, outcome) in cases {
            let found = time_after(at(head), at(now), expected.map(at));
            let found = found.map_err(|error| error.code());
            assert_eq!(found, outcome.map(at), "{head} {now} {expected:?}");
        }
    }

    #[test]
    fn only_the_first_trusted_reading_becomes_the_baseline() {
        let first = ClockBaseline::default();
        assert_eq!(first.expected(), None);
        first.note(at(0));
        first.note(at(DAY));
        let expected = first.expected().unwrap();
        assert!(expected >= at(0) && expected < at(DAY));
    }
}
