//! The statement with which a member's machine logs in.
//!
//! A replica with a skewed clock retries with the time that the host stated. Such a login must not count as confirming
//! the host's clock, so it is marked by being dated on a whole second, which no other login is. This mark is covered by
//! the signature.

use serde::{Deserialize, Serialize};

use crate::time::{from_seconds, seconds};
use althing::rules::statement::StatementContent;
use althing::{PublicKey, Timestamp};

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

/// The date for a login that repeats the host's time. It is always a whole second.
pub(crate) fn repeated_time(host_time: Timestamp) -> Timestamp {
    from_seconds(seconds(host_time))
}
