//! The library's [named error codes](althing::internal::codes), and those of nodes and servers that their callers branch on.

pub use althing::internal::codes::*;

pub const ACCESS_SCOPE: &str = "access.scope";
pub const ACCESS_TOKEN_INVALID: &str = "access.token-invalid";
pub const ACCESS_TOKEN_MISSING: &str = "access.token-missing";
pub const BODY_MALFORMED: &str = "body.malformed";
pub(crate) const CLOCK_SKEWED: &str = "clock.skewed";
pub(crate) const ENTRIES_AFTER: &str = "entries.after";
pub const HOST_KEPT: &str = "host.kept";
pub const HOST_NO_CANDIDATE: &str = "host.no-candidate";
pub const HOST_STANDING: &str = "host.standing";
pub const HOST_STARTING: &str = "host.starting";
pub const HOST_TROUBLE: &str = "host.trouble";
pub(crate) const HOST_UNREACHABLE: &str = "host.unreachable";
pub const PLAN_CHANGED: &str = "plan.changed";
pub const STOP_UNDELIVERED: &str = "stop.undelivered";
pub(crate) const REPLICA_REMOVED: &str = "replica.removed";
pub const REQUEST_QUERY: &str = "request.query";
pub const REQUEST_UNKNOWN_PATH: &str = "request.unknown-path";
pub const SERVER_UPGRADE_REQUIRED: &str = "server.upgrade-required";
pub(crate) const SESSION_CLOCK: &str = "session.clock";
pub const SESSION_NO_MEMBER: &str = "session.no-member";
pub const WITNESS_FORK: &str = "witness.fork";

/// The start of every code for a request that its caller is not permitted to make.
pub(crate) const ACCESS_PREFIX: &str = "access.";
/// The start of the codes for a token that is missing or not valid.
pub const ACCESS_TOKEN_PREFIX: &str = "access.token-";
/// The start of every code for a refused login.
pub const SESSION_PREFIX: &str = "session.";
