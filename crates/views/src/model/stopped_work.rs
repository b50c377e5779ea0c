//! What a vote would stop at one installation. Members share no leases, so this says nothing about other members.

use althing::{GrantId, Timestamp};

/// The default is for a vote that stops nothing here, and for a reader who may not know.
#[derive(Debug, Clone, Default)]
pub struct StoppedWork {
    /// The work in use that passing would deny, by the grant that it loses.
    pub grants: Vec<LostGrant>,
    pub miss: Option<Miss>,
    /// When the vote is decided, if it has to wait for its deadline.
    pub decided_at: Option<Timestamp>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LostGrant {
    pub id: GrantId,
    /// Whether the work has an open lease.
    pub is_running: bool,
    pub last_seen: Timestamp,
}

/// Why a revocation stops none of the processes that run here within its limits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Miss {
    OtherVersion,
    /// The revoked version runs, but another grant allows it too.
    OtherGrant,
}
