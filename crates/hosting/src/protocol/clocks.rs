//! How far the clocks of two members may differ.

use althing::Timestamp;

/// The clock difference that is tolerated, in seconds.
pub(crate) const TOLERANCE: u64 = 60;

/// A smaller difference between two clocks is not worth recording, in microseconds.
const NEGLIGIBLE: i64 = 1_000_000;

/// Bounds on how far the host's clock is ahead of this one, in microseconds. They differ by a round trip.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct HostLead {
    pub(crate) at_least: i64,
    pub(crate) at_most: i64,
}

impl HostLead {
    pub(crate) const NONE: Self = Self {
        at_least: 0,
        at_most: 0,
    };

    /// What two measurements show together.
    pub(crate) fn narrowed(self, other: Self) -> Self {
        Self {
            at_least: self.at_least.max(other.at_least),
            at_most: self.at_most.min(other.at_most),
        }
    }

    /// How far this clock is certainly ahead, or if negative, behind. A slow link must not pass for a wrong clock.
    pub(crate) const fn own_lead(self) -> i64 {
        if self.at_most <= -NEGLIGIBLE {
            -self.at_most
        } else if self.at_least >= NEGLIGIBLE {
            -self.at_least
        } else {
            0
        }
    }
}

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
