//! Durations as text. Each function rounds in the direction that is safe for what it is used for.

use super::{Seconds, Timestamp};

const UNITS: [(u64, &str); 4] = [
    (86_400, "day"),
    (3_600, "hour"),
    (60, "minute"),
    (1, "second"),
];

fn counted(count: u64, unit: &str) -> String {
    let plural = if count == 1 { "" } else { "s" };
    format!("{count} {unit}{plural}")
}

/// An exact length of time: `90 days`, `36 hours`, `180 days 14 hours 43 minutes`.
#[must_use]
pub fn duration(length: Seconds) -> String {
    let seconds = length.get();
    if seconds == 0 {
        return counted(0, "second");
    }

    // People say "36 hours" and "90 minutes", but not "260083 minutes".
    for (size, unit) in UNITS {
        if seconds.is_multiple_of(size) && seconds / size < 100 {
            return counted(seconds / size, unit);
        }
    }

    let mut parts = Vec::new();
    let mut rest = seconds;
    for (size, unit) in UNITS {
        if rest >= size {
            parts.push(counted(rest / size, unit));
        }
        rest %= size;
    }
    parts.join(" ")
}

/// An exact length of time as one word, for a command line: `90d`, `36h`.
#[must_use]
pub fn as_argument(length: Seconds) -> String {
    let seconds = length.get();
    for (size, unit) in UNITS {
        if seconds.is_multiple_of(size) {
            return format!("{}{unit:.1}", seconds / size);
        }
    }
    format!("{seconds}s")
}

/// A measured length of time, rounded down to a unit that it holds at least twice: `45 seconds`, `9 days`.
#[must_use]
pub fn elapsed(seconds: u64) -> String {
    match UNITS.into_iter().find(|(size, _)| seconds >= 2 * size) {
        Some((size, unit)) => counted(seconds / size, unit),
        None => counted(seconds, "second"),
    }
}

/// The time between two instants in its largest unit, down to minutes: `4 days`.
///
/// A time ahead is rounded up in the last quarter of a unit, so that a new freeze of three days ends "in 3 days".
/// Otherwise it is rounded down, because a deadline should not seem much further away than it is.
#[must_use]
pub fn time_between(now: Timestamp, then: Timestamp) -> String {
    let seconds = now.as_micros().abs_diff(then.as_micros()) / 1_000_000;
    let count = |unit: u64| {
        let slack = if then > now { unit / 4 } else { 0 };
        (seconds + slack) / unit
    };
    if count(60) < 60 {
        counted(count(60), "minute")
    } else if count(3_600) < 24 {
        counted(count(3_600), "hour")
    } else {
        counted(count(86_400), "day")
    }
}

/// A delay that must not be understated, such as the time to stop, rounded up: `0.4 s`, `2 min 5 s`.
#[must_use]
pub fn rounded_up(millis: u64) -> String {
    let tenths = millis.div_ceil(100);
    let seconds = millis.div_ceil(1_000);
    let minutes = seconds.div_ceil(60);
    match tenths {
        ..600 => format!("{}.{} s", tenths / 10, tenths % 10),
        600..36_000 => format!("{} min {} s", seconds / 60, seconds % 60),
        _ => format!("{} h {} min", minutes / 60, minutes % 60),
    }
}

/// A length of time for a chart or a narrow column, rounded down: `45 s`, `2 h 5 min`, `1 d 3 h`.
#[must_use]
pub fn abbreviated(seconds: u64) -> String {
    match (seconds / 86_400, seconds / 3_600 % 24, seconds / 60 % 60) {
        (0, 0, 0) => format!("{seconds} s"),
        (0, 0, minutes) => format!("{minutes} min"),
        (0, hours, minutes) => format!("{hours} h {minutes} min"),
        (days, hours, _) => format!("{days} d {hours} h"),
    }
}

/// As [`abbreviated`], but more precise below two minutes: `350 ms`, `1.2 s`.
#[must_use]
pub fn abbreviated_micros(micros: u64) -> String {
    match micros / 1_000_000 {
        0 => format!("{} ms", micros / 1_000),
        seconds @ 1..120 => format!("{seconds}.{} s", micros % 1_000_000 / 100_000),
        seconds => abbreviated(seconds),
    }
}
