//! Waiting for a condition, so that no test depends on the speed of the machine.

use std::thread;
use std::time::{Duration, Instant};

/// How long anything may take before a test fails.
pub const TIMEOUT: Duration = Duration::from_secs(180);

const SHORTEST_PAUSE: Duration = Duration::from_millis(5);
const LONGEST_PAUSE: Duration = Duration::from_millis(500);

/// Polls until `attempt` returns a value.
#[track_caller]
pub fn wait_for<T>(what: &str, mut attempt: impl FnMut() -> Option<T>) -> T {
    let start = Instant::now();
    loop {
        if let Some(found) = attempt() {
            return found;
        }
        assert!(start.elapsed() < TIMEOUT, "timed out waiting: {what}");
        // Many attempts start a process, so a long wait polls less often.
        thread::sleep((start.elapsed() / 4).clamp(SHORTEST_PAUSE, LONGEST_PAUSE));
    }
}

#[track_caller]
pub fn wait_until(what: &str, mut holds: impl FnMut() -> bool) {
    wait_for(what, || holds().then_some(()));
}

/// For a condition whose code says what it waits for.
#[track_caller]
pub fn eventually(holds: impl FnMut() -> bool) {
    wait_until("the condition on this line", holds);
}
