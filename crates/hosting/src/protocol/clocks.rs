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

/// Returns whether two clocks differ by no more than [`TOLERANCE`].
pub(crate) const fn agree(one: Timestamp, other: Timestamp) -> bool {
    seconds(one).abs_diff(seconds(other)) <= TOLERANCE
}

/// How far `one` is ahead of `other`, in microseconds.
pub(crate) const fn difference(one: Timestamp, other: Timestamp) -> i64 {
    // Timestamps have fewer than 63 bits.
    one.as_micros() as i64 - other.as_micros() as i64
}

pub(crate) fn shifted(time: Timestamp, micros: i64) -> Timestamp {
    Timestamp::from_micros(time.as_micros().saturating_add_signed(micros)).unwrap_or(Timestamp::MAX)
}
