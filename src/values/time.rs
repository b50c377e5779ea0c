//! Timestamps and durations. The core never reads a clock; the time is always an argument.

pub(crate) mod format;
pub(crate) mod length;
pub(crate) mod scan;
pub(crate) mod typed;

pub use typed::TypedTimeError;

use std::fmt;
use std::str::FromStr;

use chrono::{DateTime, Datelike as _, Months, NaiveDate, Timelike as _, Utc};
use serde::{Deserialize, Serialize};

/// A UTC instant with microseconds, written in exactly 27 bytes: `2026-05-04T09:30:00.000000Z` (TEXT-3).
///
/// Range: years 1970 to 9999. No leap second and no other offset is accepted, so equal instants
/// have equal text and text order is time order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Timestamp(u64);

/// Microseconds from 1970 to the last microsecond of the year 9999.
const MAX_MICROS: u64 = 253_402_300_799_999_999;

impl Timestamp {
    /// The earliest instant that can be written.
    pub const EARLIEST: Self = Self(0);

    /// The latest instant that can be written.
    pub const MAX: Self = Self(MAX_MICROS);

    /// An instant by its distance from 1970-01-01T00:00:00Z; `None` past the year 9999.
    #[must_use]
    pub const fn from_micros(micros: u64) -> Option<Self> {
        if micros <= MAX_MICROS {
            Some(Self(micros))
        } else {
            None
        }
    }

    /// Microseconds since 1970-01-01T00:00:00Z.
    #[must_use]
    pub const fn as_micros(self) -> u64 {
        self.0
    }

    /// The instant `duration` later, capped at [`MAX`](Self::MAX) (TEXT-3).
    #[must_use]
    pub const fn saturating_add(self, duration: Seconds) -> Self {
        let later = self.0.saturating_add(duration.0.saturating_mul(1_000_000));
        if later <= MAX_MICROS {
            Self(later)
        } else {
            Self::MAX
        }
    }

    /// The instant `micros` later, or earlier if that is negative, within the range of timestamps.
    #[doc(hidden)]
    #[must_use]
    pub fn shifted(self, micros: i64) -> Self {
        Self::from_micros(self.0.saturating_add_signed(micros)).unwrap_or(Self::MAX)
    }

    /// The next microsecond, capped at [`MAX`](Self::MAX).
    #[must_use]
    pub const fn next(self) -> Self {
        if self.0 < MAX_MICROS {
            Self(self.0 + 1)
        } else {
            Self::MAX
        }
    }

    /// The same day and time `months` later, or the last day of a month that is too short; `None` past the year 9999.
    #[doc(hidden)]
    #[must_use]
    pub fn months_later(self, months: u32) -> Option<Self> {
        let later = DateTime::<Utc>::from(self).checked_add_months(Months::new(months))?;
        later.try_into().ok()
    }

    /// Parses an RFC 3339 time with any offset and up to six fractional digits. A date alone means midnight UTC.
    ///
    /// # Errors
    /// [`ParseTimestampError`] if the text is not RFC 3339, is a leap second, is out of range, or is more precise than
    /// a microsecond.
    pub fn parse_rfc3339(text: &str) -> Result<Self, ParseTimestampError> {
        let midnight = format!("{text}T00:00:00Z");
        let text = if text.len() == 10 { &midnight } else { text };
        let instant = DateTime::parse_from_rfc3339(text).map_err(|_| ParseTimestampError)?;
        if instant.nanosecond() >= 1_000_000_000 || instant.nanosecond() % 1_000 != 0 {
            return Err(ParseTimestampError);
        }
        u64::try_from(instant.timestamp_micros())
            .ok()
            .and_then(Self::from_micros)
            .ok_or(ParseTimestampError)
    }
}

impl From<Timestamp> for DateTime<Utc> {
    fn from(timestamp: Timestamp) -> Self {
        // Every timestamp is within chrono's range.
        Self::from_timestamp_micros(timestamp.0.cast_signed()).unwrap_or_default()
    }
}

/// Rounds down to a whole microsecond.
impl TryFrom<DateTime<Utc>> for Timestamp {
    type Error = TimestampRangeError;

    fn try_from(instant: DateTime<Utc>) -> Result<Self, Self::Error> {
        u64::try_from(instant.timestamp_micros())
            .ok()
            .and_then(Self::from_micros)
            .ok_or(TimestampRangeError)
    }
}

/// The instant is outside the range of a [`Timestamp`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("expected an instant in the years 1970 to 9999")]
#[non_exhaustive]
pub struct TimestampRangeError;

/// The text is not an instant.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("expected a UTC instant such as 2026-05-04T09:30:00.000000Z")]
pub struct ParseTimestampError;

/// The text is not a length of time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "expected a whole number and a unit, such as 30s, 15 minutes, 12h, 90 days, 3 months or one year, at most 100 years"
)]
pub struct ParseSecondsError;

impl fmt::Display for Timestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let instant = DateTime::<Utc>::from(*self);

        // Digit by digit, because this runs once for every line that is written.
        let mut text = *b"0000-00-00T00:00:00.000000Z";
        for (end, value) in [
            (4, u64::try_from(instant.year()).unwrap_or_default()),
            (7, instant.month().into()),
            (10, instant.day().into()),
            (13, instant.hour().into()),
            (16, instant.minute().into()),
            (19, instant.second().into()),
            (26, self.0),
        ] {
            put_digits(&mut text[..end], value);
        }
        f.write_str(std::str::from_utf8(&text).map_err(|_| fmt::Error)?)
    }
}

/// Fills the run of zeros at the end of `text` with the last digits of `value`.
fn put_digits(text: &mut [u8], mut value: u64) {
    for digit in text.iter_mut().rev().take_while(|it| it.is_ascii_digit()) {
        *digit = b'0' + u8::try_from(value % 10).unwrap_or_default();
        value /= 10;
    }
}

impl fmt::Debug for Timestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Timestamp({self})")
    }
}

impl FromStr for Timestamp {
    type Err = ParseTimestampError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        parse_fixed(text.as_bytes()).ok_or(ParseTimestampError)
    }
}

/// Reads the 27-byte form digit by digit: this runs once for every line of a replay.
fn parse_fixed(text: &[u8]) -> Option<Timestamp> {
    let text: &[u8; 27] = text.try_into().ok()?;
    for (position, expected) in [
        (4, b'-'),
        (7, b'-'),
        (10, b'T'),
        (13, b':'),
        (16, b':'),
        (19, b'.'),
        (26, b'Z'),
    ] {
        if text[position] != expected {
            return None;
        }
    }

    let date = NaiveDate::from_ymd_opt(
        i32::try_from(digits(&text[0..4])?).ok()?,
        digits(&text[5..7])?,
        digits(&text[8..10])?,
    )?;
    let instant = date.and_hms_micro_opt(
        digits(&text[11..13])?,
        digits(&text[14..16])?,
        digits(&text[17..19])?,
        digits(&text[20..26])?,
    )?;
    Timestamp::from_micros(u64::try_from(instant.and_utc().timestamp_micros()).ok()?)
}

fn digits(text: &[u8]) -> Option<u32> {
    text.iter().try_fold(0, |number: u32, digit| {
        digit
            .is_ascii_digit()
            .then(|| number * 10 + u32::from(digit - b'0'))
    })
}

super::text::serde_as_text!(
    Timestamp,
    "a UTC instant such as 2026-05-04T09:30:00.000000Z"
);

/// A length of time in whole seconds, at most 2^53 − 1 (TEXT-3).
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(try_from = "u64", into = "u64")]
pub struct Seconds(u64);

impl Seconds {
    /// No time at all.
    pub const ZERO: Self = Self(0);

    /// One minute.
    pub const MINUTE: Self = Self(60);

    /// Five minutes.
    pub const FIVE_MINUTES: Self = Self(300);

    /// One hour.
    pub const HOUR: Self = Self(3_600);

    /// One day of 24 hours.
    pub const DAY: Self = Self(86_400);

    /// `count` days of 24 hours.
    #[must_use]
    pub const fn days(count: u32) -> Self {
        Self(count as u64 * 86_400)
    }

    /// `count` seconds; `None` above 2^53 − 1.
    #[must_use]
    pub const fn new(count: u64) -> Option<Self> {
        if count <= super::MAX_INTEGER {
            Some(Self(count))
        } else {
            None
        }
    }

    /// The number of seconds.
    #[must_use]
    pub const fn get(self) -> u64 {
        self.0
    }
}

impl TryFrom<u64> for Seconds {
    type Error = super::IntegerTooLarge;

    fn try_from(count: u64) -> Result<Self, Self::Error> {
        Self::new(count).ok_or(super::IntegerTooLarge)
    }
}

impl From<Seconds> for u64 {
    fn from(duration: Seconds) -> Self {
        duration.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fixed_form_round_trips() {
        for text in [
            "1970-01-01T00:00:00.000000Z",
            "2024-02-29T23:59:59.999999Z",
            "2026-05-04T09:30:00.000001Z",
            "9999-12-31T23:59:59.999999Z",
        ] {
            assert_eq!(text.parse::<Timestamp>().unwrap().to_string(), text);
        }
        assert_eq!(Timestamp::MAX.to_string(), "9999-12-31T23:59:59.999999Z");
    }

    #[test]
    fn anything_but_the_fixed_form_is_refused() {
        for text in [
            "",
            "1969-12-31T23:59:59.999999Z",
            "2023-02-29T00:00:00.000000Z",
            "2026-05-04T09:30:60.000000Z",
            "2026-05-04T24:00:00.000000Z",
            "2026-05-04T09:30:00.000000+00:00",
            "2026-05-04T09:30:00Z",
            "2026-05-04t09:30:00.000000z",
            "2026-05-04 09:30:00.000000Z",
            "+026-05-04T09:30:00.000000Z",
        ] {
            assert_eq!(
                text.parse::<Timestamp>(),
                Err(ParseTimestampError),
                "{text}"
            );
        }
    }

    #[test]
    fn people_may_write_other_offsets() {
        let parsed = Timestamp::parse_rfc3339("2026-05-04T11:30:00+02:00").unwrap();
        assert_eq!(parsed.to_string(), "2026-05-04T09:30:00.000000Z");
        assert!(Timestamp::parse_rfc3339("2016-12-31T23:59:60Z").is_err());
        assert!(Timestamp::parse_rfc3339("2026-05-04T09:30:00.0000001Z").is_err());
    }

    #[test]
    fn addition_stops_at_the_last_instant() {
        let start = Timestamp::from_micros(5).unwrap();
        assert_eq!(start.saturating_add(Seconds(1)).as_micros(), 1_000_005);
        assert_eq!(
            start.saturating_add(Seconds(super::super::MAX_INTEGER)),
            Timestamp::MAX
        );
    }

    #[test]
    fn a_timestamp_debugs_as_text_and_a_day_has_86400_seconds() {
        let text = "2024-02-29T23:59:59.999999Z";
        let instant: Timestamp = text.parse().unwrap();
        assert!(format!("{instant:?}").contains(text), "{instant:?}");
        assert_eq!(Seconds::days(2).get(), 172_800);
    }
}
