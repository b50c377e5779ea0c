//! How long the parts of a node wait for other servers.

use std::time::Duration;

/// The timeout for a host that is probably down, so that nobody waits for it in an emergency.
pub(super) const BRIEF: Duration = Duration::from_millis(1_800);

/// The timeout for a peer while a user is waiting for the result.
pub(super) const PEER_TIMEOUT: Duration = Duration::from_millis(1_500);
