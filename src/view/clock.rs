//! The machine's clocks.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the one place that asks the machine what time it is"
)]

use std::time::Duration;
use std::time::{SystemTime, UNIX_EPOCH};

use crate::values::time::Timestamp;

/// The machine's time. A clock before 1970 or after 9999 reads as that bound.
#[must_use]
pub fn system_time() -> Timestamp {
    let since_epoch = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default();
    u64::try_from(since_epoch.as_micros())
        .ok()
        .and_then(Timestamp::from_micros)
        .unwrap_or(Timestamp::MAX)
}

/// Monotonic time since an arbitrary moment, including time that the machine was suspended. This clock can't be set.
#[must_use]
pub(crate) fn running_time() -> Duration {
    use rustix::time::{ClockId, clock_gettime};
    // On Linux, `Monotonic` stops during suspend and `Boottime` does not. Elsewhere `Monotonic` keeps running.
    #[cfg(any(target_os = "linux", target_os = "android"))]
    const CLOCK: ClockId = ClockId::Boottime;
    #[cfg(not(any(target_os = "linux", target_os = "android")))]
    const CLOCK: ClockId = ClockId::Monotonic;
    Duration::try_from(clock_gettime(CLOCK)).unwrap_or_default()
}
