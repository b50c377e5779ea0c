//! Delays the wrapper's exit until a dead predecessor's lease has expired, for example after a quick reboot.
//!
//! Without a server, no process would be left to sign that the lease has ended, and the member would stay "still
//! running".

use std::time::{Duration, Instant};

use crate::enforcement::authority::Authority;
use crate::enforcement::lease::TICK;
use crate::enforcement::signals::Signals;
use crate::enforcement::warnings::warn;
use althing::Seconds;
use althing_hosting::internal::EnforcementPoints;

/// The longest delay. It is short because a supervisor is waiting for the wrapper's exit code.
const LONGEST: Duration = Duration::from_secs(60);

/// Waits while a recent stop can't be confirmed until a silent wrapper's lease expires, if that happens within
/// `LONGEST`. A signal ends the wait early.
pub(super) fn await_expiry(authority: &Authority, signals: &Signals) {
    let (Authority::Local { node, .. }, Some(longest)) =
        (authority, Seconds::new(LONGEST.as_secs()))
    else {
        return;
    };
    let points = EnforcementPoints::of(node);
    let until = authority.now().saturating_add(longest);
    // The last confirmation round reports leases that can't be read.
    let is_needed = || points.awaits_expiry(until).unwrap_or(false) && !points.has_server();
    if !is_needed() {
        return;
    }

    warn(
        "staying for up to a minute, to confirm the stop",
        "the lease of a silent wrapper has to expire first",
    );
    let started = Instant::now();
    while started.elapsed() < LONGEST && signals.termination().is_none() && is_needed() {
        authority.tick();
        signals.wait(TICK);
    }
}
