//! Times and durations as people say them.

use crate::text::{self, plural};
use althing::Timestamp;
use althing::values::time::Seconds;

const UNITS: [(u64, &str); 4] = [
    (86_400, "day"),
    (3_600, "hour"),
    (60, "minute"),
    (1, "second"),
];

/// `2027-03-10 11:00 UTC`.
pub fn time(at: Timestamp) -> String {
    let to_the_second = text::time(at);
    let (to_the_minute, _) = to_the_second.rsplit_once(':').unwrap_or_default();
    format!("{to_the_minute} UTC")
}

/// `2027-03-10 11:00:02 UTC`.
pub fn log_time(at: Timestamp) -> String {
    format!("{} UTC", text::time(at))
}

fn counted(count: u64, unit: &str) -> String {
    plural(usize::try_from(count).unwrap_or(usize::MAX), unit)
}

/// An exact length of time: `90 days`, `36 hours`, `180 days 14 hours 43 minutes`.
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
