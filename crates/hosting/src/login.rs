//! The statement with which a member's machine logs in.
//!
//! A replica with a skewed clock retries with the time that the host stated. Such a login must not count as confirming
//! the host's clock, so it is marked by being dated on a whole second, which no other login is. This mark is covered by
//! the signature, and older hosts accept it.

use serde::{Deserialize, Serialize};

use crate::time::{from_seconds, seconds};
use althing::rules::statement::StatementContent;
use althing::{PublicKey, Timestamp};

/// The text before the host's time in a [`clock_refusal`].
const HOST_TIME: &str = "here it is ";

/// A login that proves possession of a member's machine key, valid for one host and time (SIGN-9).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schemars", schemars(inline))]
#[serde(deny_unknown_fields)]
pub struct HostLogin {
    /// When it was signed.
    pub at: Timestamp,
    /// The host's name and port, as in the `Host` header.
    pub audience: String,
    /// The key that signs heads for the member.
    pub key: PublicKey,
}

impl StatementContent for HostLogin {
    const DOMAIN: &'static str = "althing/login/v1";
    const MAX_BYTES: usize = 8 * 1024;
}

/// Returns whether a login only repeats the host's time.
pub(crate) fn repeats_host_time(at: Timestamp) -> bool {
    at == repeated_time(at)
}

/// The date for a login by this machine's own clock. It is never a whole second.
pub(crate) fn own_time(now: Timestamp) -> Timestamp {
    if repeats_host_time(now) {
        now.next()
    } else {
        now
    }
}

/// Why a login is refused for its date. Replicas up to 0.1.4 read the host's time from this sentence instead of the
/// field `server_time`, so it must stay the same in every release.
pub(crate) fn clock_refusal(at: Timestamp, now: Timestamp) -> String {
    format!("the login is dated {at}, but {HOST_TIME}{now}: one clock is wrong")
}

/// The host's time in a [`clock_refusal`]. Hosts up to 0.1.4 state it nowhere else.
pub(crate) fn time_from_older_host(detail: &str) -> Option<Timestamp> {
    let (time, _) = detail.split_once(HOST_TIME)?.1.split_once(": ")?;
    time.parse().ok()
}

/// The date for a login that repeats the host's time. It is always a whole second.
pub(crate) fn repeated_time(host_time: Timestamp) -> Timestamp {
    from_seconds(seconds(host_time))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_refusal_stays_as_released_replicas_parse_it() {
        let at = "2027-01-01T09:00:00.000001Z".parse().unwrap();
        let now = "2027-01-01T10:00:00.500000Z".parse().unwrap();
        let released = "the login is dated 2027-01-01T09:00:00.000001Z, but here it is 2027-01-01T10:00:00.500000Z: \
                        one clock is wrong";
        assert_eq!(clock_refusal(at, now), released);
        assert_eq!(time_from_older_host(released), Some(now));
    }
}
