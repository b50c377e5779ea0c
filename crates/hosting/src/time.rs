//! How far the clocks of two members may differ.

use althing::Timestamp;

/// The clock difference that is tolerated, in seconds.
pub(crate) const TOLERANCE: u64 = 60;

/// POSIX seconds, as checkpoint signatures state them.
pub(crate) const fn seconds(time: Timestamp) -> u64 {
    time.as_micros() / 1_000_000
}

pub(crate) fn from_seconds(seconds: u64) -> Timestamp {
    Timestamp::from_micros(seconds.saturating_mul(1_000_000)).unwrap_or(Timestamp::MAX)
}

pub(crate) const fn agree(one: Timestamp, other: Timestamp) -> bool {
    seconds(one).abs_diff(seconds(other)) <= TOLERANCE
}
