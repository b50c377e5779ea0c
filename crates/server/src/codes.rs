//! The named error codes of the crates below, and those that only the server's own pages branch on.

pub(crate) use althing_hosting::internal::codes::*;
pub(crate) use althing_logs::codes::RECORD_TOO_LARGE;

pub(crate) const BODY_INCOMPLETE: &str = "body.incomplete";
pub(crate) const BODY_SLOW: &str = "body.slow";
pub(crate) const BODY_TOO_LONG: &str = "body.too-long";
pub(crate) const BODY_TYPE: &str = "body.type";
pub(crate) const LIMIT_TURN: &str = "limit.turn";
pub(crate) const REQUEST_MALFORMED: &str = "request.malformed";
pub(crate) const REQUEST_METHOD: &str = "request.method";
pub(crate) const TOKEN_FULL: &str = "token.full";
