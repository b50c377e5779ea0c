//! Times as databases, web servers, programming languages and spreadsheets write them.

use std::sync::Arc;

use chrono::format::{Parsed, StrftimeItems};
use chrono::{DateTime, NaiveDateTime};

use super::log_line::{fields_of, unquoted};
use super::paths::first;
use crate::values::time::scan::{Parts, scaled};
use crate::values::time::{Seconds, Timestamp};

const MICROS: i64 = 1_000_000;
pub(crate) const SECOND: u64 = 1_000_000;
pub(crate) const MINUTE: u64 = 60 * SECOND;
pub(crate) const HOUR: u64 = 60 * MINUTE;
const DAY: u64 = 24 * HOUR;
const YEAR_2000: u64 = 946_684_800_000_000;
const MAX_AHEAD: Seconds = Seconds::days(3_653);
const MAX_BYTES: usize = 128;

/// Why a time cannot be relied on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum TimeDoubt {
    #[error("is not a known time format; pass --time-format, or name another field with --time")]
    Unreadable,
    #[error(
        "has an ambiguous day and month; pass --time-format day-first, month-first or a pattern"
    )]
    Order,
    #[error("has an implausible year (before 2000, or far in the future); pass --time-format")]
    Year,
    #[error("has an ambiguous time zone abbreviation; pass --timezone")]
    Zone,
    /// Holds one of the two readings.
    #[error("is repeated or skipped by daylight saving time; add UTC offsets to the log")]
    ClockChange(Reading),
}

/// How precise a logged time is. A more precise time sorts first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Precision {
    /// The length of the interval in microseconds: a whole day for a bare date.
    pub(crate) width: u64,
    /// Neither the log nor the options give a zone, so it was read as UTC.
    pub(crate) is_zone_assumed: bool,
}

impl Precision {
    pub(crate) const EXACT: Self = Self {
        width: 1,
        is_zone_assumed: false,
    };
}

/// The interval that a written time stands for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Reading {
    pub(crate) start: Timestamp,
    pub(crate) precision: Precision,
}

/// A time as written, before the log's time zone is applied.
struct Written {
    micros: i64,
    is_local: bool,
    width: u64,
}

impl Written {
    fn new(time: NaiveDateTime, offset: Option<i32>, width: u64) -> Self {
        Self {
            micros: time.and_utc().timestamp_micros() - i64::from(offset.unwrap_or(0)) * MICROS,
            is_local: offset.is_none(),
            width,
        }
    }

    const fn instant(micros: i64, width: u64) -> Self {
        Self {
            micros,
            is_local: false,
            width,
        }
    }
}

/// Returns the microseconds that the last digit of a fraction of `unit` stands for. Text after the digits is ignored.
fn last_place(unit: u64, fraction: &str) -> u64 {
    let digits = fraction.bytes().take_while(u8::is_ascii_digit);
    digits.fold(unit, |width, _| width / 10).max(1)
}

/// A time zone, as a function from a local time in seconds since 1970 to its UTC offset in seconds. The two results
/// differ only at a clock change.
pub type Offsets = Arc<dyn Fn(i64) -> [i32; 2] + Send + Sync>;

#[derive(Clone, Default)]
pub(crate) struct TimeReader {
    pub(crate) format: Option<String>,
    pub(crate) zone: Option<Offsets>,
}

/// Returns whether a field's name, in lower case and without separators, suggests a time.
pub(crate) fn is_time_name(name: &str) -> bool {
    let words = ["time", "date", "datum", "created", "start"];
    words.iter().any(|word| name.contains(word))
        || name.ends_with("at")
        || name.ends_with("ts")
        || matches!(name, "day" | "t" | "epoch")
}

impl TimeReader {
    /// Returns whether an unmapped field looks like the time of a call.
    pub(crate) fn may_be_time(&self, name: &str, json: &str, now: Timestamp) -> bool {
        if name.contains("birth") || !is_time_name(name) && !json.contains(':') {
            return false;
        }
        let read = self.read(json, name == "date", now);
        !matches!(read, Err(TimeDoubt::Unreadable | TimeDoubt::Year))
    }

    /// Reads a JSON value. `allows_serial` accepts a spreadsheet's day number, which could
    /// otherwise be a duration.
    pub(crate) fn read(
        &self,
        value: &str,
        allows_serial: bool,
        now: Timestamp,
    ) -> Result<Reading, TimeDoubt> {
        if value.len() > MAX_BYTES {
            return Err(TimeDoubt::Unreadable);
        }
        if let Some(fields) = fields_of(value) {
            // MongoDB's extended JSON, and protocol buffers.
            let inner = ["$date", "$numberLong", "seconds"]
                .iter()
                .find_map(|name| first(&fields, name));
            let mut reading = self.read(&inner.ok_or(TimeDoubt::Unreadable)?, false, now)?;
            if let Some(nanos) = first(&fields, "nanos").and_then(|nanos| nanos.parse::<u32>().ok())
            {
                let micros = reading.start.as_micros() + u64::from(nanos / 1_000);
                reading.start = Timestamp::from_micros(micros).ok_or(TimeDoubt::Year)?;
                reading.precision.width = 1;
            }
            return Ok(reading);
        }

        let Written {
            mut micros,
            is_local,
            mut width,
        } = self.parse(unquoted(value).trim(), allows_serial, now)?;
        let mut is_certain = true;
        if is_local && let Some(zone) = &self.zone {
            let seconds = micros.div_euclid(MICROS);
            let [offset, other] = zone(seconds);
            micros -= i64::from(offset) * MICROS;
            is_certain = offset == other;
            if width == DAY {
                // The day on which the clocks change is longer or shorter.
                let [next, _] = zone(seconds + 86_400);
                width = width
                    .saturating_add_signed((i64::from(offset) - i64::from(next)) * MICROS)
                    .max(1);
            }
        }

        // Simulations may set the clock before 2000.
        let earliest = if now.as_micros() < YEAR_2000 {
            0
        } else {
            YEAR_2000
        };
        let plausible = earliest..=now.saturating_add(MAX_AHEAD).as_micros();
        let micros = u64::try_from(micros)
            .ok()
            .filter(|micros| plausible.contains(micros));
        let reading = Reading {
            start: micros
                .and_then(Timestamp::from_micros)
                .ok_or(TimeDoubt::Year)?,
            precision: Precision {
                width,
                is_zone_assumed: is_local && self.zone.is_none(),
            },
        };
        if is_certain {
            Ok(reading)
        } else {
            Err(TimeDoubt::ClockChange(reading))
        }
    }

    fn parse(&self, text: &str, allows_serial: bool, now: Timestamp) -> Result<Written, TimeDoubt> {
        let is_day_first = match self.format.as_deref() {
            None => None,
            Some("day-first") => Some(true),
            Some("month-first") => Some(false),
            Some(pattern) => return by_pattern(text, pattern).ok_or(TimeDoubt::Unreadable),
        };

        if let Ok(time) = DateTime::parse_from_rfc3339(text) {
            let fraction = text
                .get("2026-03-04T10:15:30".len()..)
                .and_then(|rest| rest.strip_prefix('.'));
            let width = last_place(SECOND, fraction.unwrap_or_default());
            return Ok(Written::instant(time.timestamp_micros(), width));
        }

        // .NET writes /Date(milliseconds+offset)/, where the offset is only informative.
        let dotnet = text
            .strip_prefix("/Date(")
            .and_then(|rest| rest.split(['+', '-', ')']).next());
        if let Some(time) = by_number(dotnet.unwrap_or(text), allows_serial, now) {
            return Ok(time);
        }

        let parts = Parts::scan(text).ok_or(TimeDoubt::Unreadable)?;
        let offset = parts.offset.or(parts.named_offset);
        if !parts.unknown_zones.is_empty() && offset.is_none() && self.zone.is_none() {
            return Err(TimeDoubt::Zone);
        }
        let clock = parts.time_of_day().ok_or(TimeDoubt::Unreadable)?;
        let is_day_first = match is_day_first {
            Some(is_day_first) => is_day_first,
            None => starts_with_day(&parts)?,
        };
        let date = parts.date(is_day_first).ok_or(TimeDoubt::Unreadable)?;
        let width = match parts.clock {
            None => DAY,
            Some([_, _, "", _]) => MINUTE,
            Some([.., fraction]) => last_place(SECOND, fraction),
        };
        Ok(Written::new(date.and_time(clock), offset, width))
    }
}

/// Returns the order of day and month, if the date itself shows it or needs none.
fn starts_with_day(parts: &Parts<'_>) -> Result<bool, TimeDoubt> {
    let Some(date) = parts.unordered() else {
        return Ok(true);
    };
    if date.second > 12 {
        return Ok(false);
    }
    // With a two-digit year, 26/03/04 could also start with the year.
    if parts.has_dots || date.has_full_year && (date.first > 12 || date.first == date.second) {
        return Ok(true);
    }
    Err(TimeDoubt::Order)
}

fn by_pattern(text: &str, pattern: &str) -> Option<Written> {
    // Python's %f is a fraction, whereas chrono's is a number of nanoseconds.
    let (pattern, mut parsed) = (
        pattern.replace(".%f", "%.f").replace(",%f", ",%3f"),
        Parsed::new(),
    );
    chrono::format::parse(&mut parsed, text, StrftimeItems::new(&pattern)).ok()?;
    let width = parsed_width(&parsed, text);

    if parsed.timestamp().is_some() {
        return Some(Written::new(
            parsed.to_naive_datetime_with_offset(0).ok()?,
            Some(0),
            width,
        ));
    }

    if parsed.hour_mod_12().is_none() {
        parsed.set_hour(0).ok()?;
    }
    if parsed.minute().is_none() {
        parsed.set_minute(0).ok()?;
    }

    // chrono skips zone names, and a literal Z means nothing to it.
    let is_utc = text.ends_with('Z') || text.contains("UTC") || text.contains("GMT");
    let offset = parsed.offset().or(is_utc.then_some(0));
    if offset.is_none() && pattern.contains("%Z") {
        return None;
    }
    Some(Written::new(
        parsed.to_naive_datetime_with_offset(0).ok()?,
        offset,
        width,
    ))
}

/// Returns the microseconds in the smallest unit that a pattern has read from a text.
fn parsed_width(parsed: &Parsed, text: &str) -> u64 {
    if let Some(nanos) = parsed.nanosecond() {
        // chrono does not say how many digits it has read.
        let has_micros = text.contains(&format!("{:06}", nanos / 1_000));
        return if has_micros { 1 } else { 1_000 };
    }
    if parsed.second().is_some() || parsed.timestamp().is_some() {
        SECOND
    } else if parsed.minute().is_some() {
        MINUTE
    } else if parsed.hour_mod_12().is_some() {
        HOUR
    } else {
        DAY
    }
}

/// Reads a Unix time, whose size gives its unit, or a spreadsheet's day number.
fn by_number(text: &str, allows_serial: bool, now: Timestamp) -> Option<Written> {
    if let Some((mantissa, _)) = text.split_once(['e', 'E']) {
        // Spreadsheets round to 1.77262E+12, which is hours away from the real time.
        let number: f64 = text
            .parse()
            .ok()
            .filter(|_| text.contains('e') || mantissa.len() > 8)?;
        return by_number(&number.to_string(), false, now);
    }

    let (whole, fraction) = text.split_once(['.', ',']).unwrap_or((text, ""));
    if !whole
        .bytes()
        .chain(fraction.bytes())
        .all(|byte| byte.is_ascii_digit())
    {
        return None;
    }

    let number: i64 = whole.parse().ok()?;
    let (micros, unit) = match whole.len() {
        5 if allows_serial => {
            let seconds = (scaled(fraction, 9) * 86_400 + 500_000_000) / 1_000_000_000;
            // Day 25,569 of a spreadsheet is 1 January 1970.
            let time = DateTime::from_timestamp((number - 25_569) * 86_400 + seconds, 0)?;
            let width = if scaled(fraction, 9) == 0 {
                DAY
            } else {
                SECOND
            };
            return Some(Written::new(time.naive_utc(), None, width));
        }
        // 2026030410 is more likely an hour in 2026 than a second in 2034.
        10 if whole.starts_with("20")
            && number.unsigned_abs() > now.as_micros() / 1_000_000 + 86_400 =>
        {
            return None;
        }
        10 => (number * MICROS + scaled(fraction, 6), SECOND),
        13 => (number * 1_000 + scaled(fraction, 3), 1_000),
        16 => (number, 1),
        19 => (number / 1_000, 1),
        _ => return None,
    };
    Some(Written::instant(micros, last_place(unit, fraction)))
}
