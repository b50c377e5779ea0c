//! The ledger as of a point in its history.

use std::str::FromStr;
use std::sync::Arc;

use chrono::DateTime;

use crate::chain::line::{Head, Line};
use crate::replay::{Replay, ReplayError};
use crate::rules::State;
use crate::values::key::SignatureVerifier;
use crate::values::time::Timestamp;
use crate::values::time::typed::TypedTimeError;

/// A point in a ledger's history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum HistoryPoint {
    /// Just after this entry, at that entry's time.
    Seq(u64),
    /// At this time, with the entries dated up to and including it.
    Time(Timestamp),
}

impl FromStr for HistoryPoint {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if let Ok(seq) = text.parse() {
            return Ok(Self::Seq(seq));
        }
        match Timestamp::parse_typed(text) {
            Ok(time) => Ok(Self::Time(time)),
            Err(TypedTimeError::Unreadable) => Err(
                "expected an entry number such as 12, or a time such as 2026-05-04T09:30:00Z"
                    .to_owned(),
            ),
            Err(error) => Err(error.to_string()),
        }
    }
}

/// Printed times are cut to the minute or the second, so an entry that is shown at 11:00:02 was made a little later.
/// Such a time therefore stands for its last microsecond. RFC 3339 times, which programs write, are exact.
fn last_instant(text: &str, start: Timestamp, now: Timestamp) -> Timestamp {
    let mut numbers = text.split(|it: char| !it.is_ascii_digit() && it != ':' && it != '.');
    let clock = numbers.find(|it| it.contains(':')).unwrap_or_default();
    if clock.contains('.') || DateTime::parse_from_rfc3339(text.trim()).is_ok() {
        return start;
    }
    let micros = match clock.matches(':').count() {
        1 => 60_000_000,
        2 => 1_000_000,
        _ => return start,
    };
    let end = Timestamp::from_micros(start.as_micros() + micros - 1).unwrap_or(start);

    // The rest of the current minute has not happened yet.
    if (start..end).contains(&now) {
        now
    } else {
        end
    }
}

impl HistoryPoint {
    /// Reads a point that a user has typed. A time includes its whole minute or second, unless it is in RFC 3339.
    ///
    /// # Errors
    /// If it is neither an entry's number nor a time.
    #[doc(hidden)]
    pub fn parse_typed(text: &str, now: Timestamp) -> Result<Self, String> {
        Ok(match text.parse()? {
            Self::Time(start) => Self::Time(last_instant(text, start, now)),
            entry @ Self::Seq(_) => entry,
        })
    }

    pub(super) const fn time(self) -> Option<Timestamp> {
        match self {
            Self::Seq(_) => None,
            Self::Time(time) => Some(time),
        }
    }

    /// Returns whether this point comes before an entry with this number and time.
    #[must_use]
    pub fn is_before(self, seq: u64, timestamp: Timestamp) -> bool {
        match self {
            Self::Seq(last) => seq > last,
            Self::Time(last) => timestamp > last,
        }
    }
}

/// Which entries a question takes into account, and the time at which it is evaluated.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct AsOf {
    /// The last point of the history to use; `None` for all of it.
    pub known: Option<HistoryPoint>,
    /// The time to evaluate at; by default, that of `known`.
    pub judged: Option<Timestamp>,
}

/// Both arguments name an entry, but only one can limit the history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("--as-known-at cannot be combined with a second entry number: give a time")]
pub struct TwoEntries;

impl TwoEntries {
    /// The stable code.
    #[must_use]
    pub const fn code(self) -> &'static str {
        "history.two-entries"
    }
}

impl AsOf {
    /// Selects the state at `at`, as it was known at entry `as_known_at`.
    ///
    /// # Errors
    /// [`TwoEntries`] if both name an entry.
    pub const fn new(
        as_known_at: Option<u64>,
        at: Option<HistoryPoint>,
    ) -> Result<Self, TwoEntries> {
        let known = match (as_known_at, at) {
            (Some(_), Some(HistoryPoint::Seq(_))) => return Err(TwoEntries),
            (Some(seq), _) => Some(HistoryPoint::Seq(seq)),
            (None, at) => at,
        };
        let judged = match at {
            Some(HistoryPoint::Time(time)) => Some(time),
            _ => None,
        };
        Ok(Self { known, judged })
    }
}

/// The requested point is before the founding or after the last entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the ledger has no state at that point: it is before the founding or after the last entry")]
pub struct NoSuchPoint;

impl NoSuchPoint {
    /// The stable code.
    #[must_use]
    pub const fn code(self) -> &'static str {
        "history.no-such-point"
    }
}

/// A replay that stops at a given point. The caller supplies the lines one at a time.
#[derive(Debug)]
pub struct PastReplay<'v> {
    replay: Replay<'v>,
    at: HistoryPoint,
}

impl<'v> PastReplay<'v> {
    /// Starts a replay from the first line.
    #[must_use]
    pub fn new(verifier: &'v dyn SignatureVerifier, at: HistoryPoint) -> Self {
        let replay = Replay::new(verifier).paged();
        Self { replay, at }
    }

    /// Replays the next line, given without its line feed. Returns `false` if the line is after the point.
    ///
    /// # Errors
    /// As [`Replay::entry`].
    pub fn line(&mut self, raw: &[u8]) -> Result<bool, ReplayError> {
        // A line that can't be decoded is passed on, so that the replay reports the error.
        let line = Line::decode(raw).ok();
        if line.is_some_and(|line| self.at.is_before(line.seq, line.timestamp)) {
            return Ok(false);
        }
        self.replay.entry(raw)?;
        Ok(true)
    }

    /// Returns the state after the last replayed entry, and that entry's head.
    ///
    /// # Errors
    /// [`NoSuchPoint`] if the lines did not reach the point.
    pub fn end(self) -> Result<(Arc<State>, Head), NoSuchPoint> {
        let head = self.replay.head();
        let state = self.replay.state().ok_or(NoSuchPoint)?;
        match self.at {
            HistoryPoint::Seq(seq) if head.seq != seq => Err(NoSuchPoint),
            _ => Ok((Arc::clone(state), head)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn as_of_separates_the_last_known_entry_from_the_time_of_evaluation() {
        let time: Timestamp = "2026-05-04T09:30:00.000000Z".parse().unwrap();
        for (as_known_at, at, expected) in [
            (None, None, Ok((None, None))),
            (
                None,
                Some(HistoryPoint::Seq(7)),
                Ok((Some(HistoryPoint::Seq(7)), None)),
            ),
            (
                None,
                Some(HistoryPoint::Time(time)),
                Ok((Some(HistoryPoint::Time(time)), Some(time))),
            ),
            (Some(3), None, Ok((Some(HistoryPoint::Seq(3)), None))),
            (
                Some(3),
                Some(HistoryPoint::Time(time)),
                Ok((Some(HistoryPoint::Seq(3)), Some(time))),
            ),
            (Some(3), Some(HistoryPoint::Seq(7)), Err(TwoEntries)),
        ] {
            let asked = AsOf::new(as_known_at, at).map(|asked| (asked.known, asked.judged));
            assert_eq!(asked, expected);
        }
    }

    #[test]
    fn a_printed_time_includes_its_whole_minute_or_second() {
        let now = Timestamp::parse_typed("2027-03-10T12:00:20Z").unwrap();
        for (text, expected) in [
            ("2027-03-10 11:00 UTC", "2027-03-10T11:00:59.999999Z"),
            ("10 Mar 2027, 9:00 UTC", "2027-03-10T09:00:59.999999Z"),
            ("2027-03-10 11:00:02", "2027-03-10T11:00:02.999999Z"),
            ("2027-03-10 12:00 UTC", "2027-03-10T12:00:20.000000Z"),
            ("2027-03-10 11:00:02.5", "2027-03-10T11:00:02.500000Z"),
            ("2027-03-10T11:00", "2027-03-10T11:00:59.999999Z"),
            ("2027-03-10T12:00+01:00", "2027-03-10T11:00:59.999999Z"),
            ("2027-03-10T12:00:02+01:00", "2027-03-10T11:00:02.000000Z"),
            ("2027-03-10T11:00:02Z", "2027-03-10T11:00:02.000000Z"),
            ("2027-03-10", "2027-03-10T00:00:00.000000Z"),
        ] {
            let start = Timestamp::parse_typed(text).unwrap();
            assert_eq!(last_instant(text, start, now).to_string(), expected);
        }
    }
}
