//! When one process of a directory relies on another to fetch the group's decisions.
//!
//! It is not enough that the other process is alive, because it may lack the keys or the certificates to reach anyone.
//! So the process that holds the claim on the work publishes its [`Fitness`], and a process that could do better tries.

use std::time::Duration;

/// For how long reaching the host or a peer counts as recent. A healthy follower syncs every five seconds.
pub(crate) const RECENT: Duration = Duration::from_secs(15);

/// The wait before the first attempt. A process that has just taken the claim needs a moment to succeed.
const FIRST_PAUSE: Duration = Duration::from_secs(3);

/// The longest wait between two attempts. In an outage nobody succeeds, and every wrapper keeps trying.
const LONGEST_PAUSE: Duration = Duration::from_secs(60);

/// How well a process can do the directory's work. The order of the fields makes success outrank a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Fitness {
    /// True if it has [recently](RECENT) reached the host, a peer or the database, or has nobody to reach.
    pub(crate) has_succeeded: bool,
    /// True if it has a member's machine key, without which it can neither ask the peers nor confirm a stop.
    pub(crate) has_key: bool,
}

impl Fitness {
    pub(crate) const BEST: Self = Self {
        has_succeeded: true,
        has_key: true,
    };

    /// The fitness that this process would have after a successful sync.
    pub(crate) const fn after_success(self) -> Self {
        Self {
            has_succeeded: true,
            has_key: self.has_key,
        }
    }
}

/// The wait before the next attempt to do better than the holder of the claim. It doubles with each failed attempt.
/// `jitter` is random, and shortens the wait by up to half so that wrappers don't all try at once.
pub(crate) fn pause_before_attempt(failed_attempts: u32, jitter: u8) -> Duration {
    let doubled = FIRST_PAUSE.saturating_mul(2_u32.saturating_pow(failed_attempts));
    let pause = doubled.min(LONGEST_PAUSE);
    pause - pause / 2 * u32::from(jitter) / u32::from(u8::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_that_succeeds_outranks_one_that_only_has_a_key() {
        let fitness = |has_succeeded, has_key| Fitness {
            has_succeeded,
            has_key,
        };
        assert!(fitness(false, false) < fitness(false, true));
        assert!(fitness(false, true) < fitness(true, false));
        assert!(fitness(true, false) < Fitness::BEST);
    }

    #[test]
    fn the_pause_doubles_from_three_seconds_to_a_minute() {
        let cases = [
            (0, 0, 3_000),
            (0, u8::MAX, 1_500),
            (1, 0, 6_000),
            (4, 0, 48_000),
            (5, 0, 60_000),
            (u32::MAX, u8::MAX, 30_000),
        ];
        for (failed_attempts, jitter, millis) in cases {
            let pause = pause_before_attempt(failed_attempts, jitter);
            assert_eq!(pause.as_millis(), millis, "{failed_attempts}");
        }
    }
}
