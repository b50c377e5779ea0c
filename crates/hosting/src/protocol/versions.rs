//! Which releases this one works with in a group.
//!
//! An older peer still gets entries and stops, and its signed ballots count. Only what it says about the processes
//! that it runs is refused, because a stop's receipt would rest on that.

use std::cmp::Ordering;

/// The oldest release whose leases and confirmations have everything that a receipt rests on. Raise it only when those
/// messages change, because the group can't confirm a stop while a machine is refused.
pub(crate) const OLDEST_PEER: &str = "0.1.11";

pub(crate) fn compare(version: &str, other: &str) -> Ordering {
    parts(version).cmp(&parts(other))
}

/// Returns whether a peer has to upgrade before its leases and confirmations count.
pub(crate) fn needs_upgrade(version: &str) -> bool {
    compare(version, OLDEST_PEER).is_lt()
}

fn parts(version: &str) -> Vec<u64> {
    let parts = version.split(['.', '-', '+']);
    parts.map_while(|part| part.parse().ok()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_releases_before_the_oldest_peer_need_an_upgrade() {
        for (version, expected) in [
            ("0.1.2", true),
            ("0.1.10", true),
            ("unknown", true),
            (OLDEST_PEER, false),
            ("0.1.12", false),
            (env!("CARGO_PKG_VERSION"), false),
            ("1.0.0-rc1", false),
        ] {
            assert_eq!(needs_upgrade(version), expected, "{version}");
        }
    }
}
