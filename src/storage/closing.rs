//! Closing an [`Upstream`] whose ledger goes on elsewhere.
//!
//! A store that is merely left behind still answers, so its readers would take it for current and allow what has been
//! revoked since. A closed store refuses them instead.

use std::io;

use super::upstream::has_rows_after;
use super::{Upstream, UpstreamError};
use crate::chain::line::Head;

/// What a machine can do whose store is closed. Its models count for the member whose server it uses.
pub const CLOSED_HINT: &str = "run `althing join` with the address of your own member's server, or ask that server with ALTHING_URL";

/// The statements with which an operator closes a store by hand, and opens it again.
#[derive(Debug, Clone)]
pub struct ClosingStatements {
    /// Has the effect of [`Upstream::close_ledger`].
    pub close: String,
    /// Undoes it.
    pub reopen: String,
}

#[derive(Debug, thiserror::Error)]
#[error("this database is closed, because its ledger has moved")]
struct Closed;

/// The error that a closed store returns. It counts as a refusal.
#[must_use]
pub fn closed(name: String) -> UpstreamError {
    let source = io::Error::new(io::ErrorKind::PermissionDenied, Closed);
    UpstreamError::Failed { name, source }
}

/// Returns whether the error is that of [`closed`].
#[must_use]
pub fn is_closed(error: &UpstreamError) -> bool {
    let UpstreamError::Failed { source, .. } = error else {
        return false;
    };
    source.get_ref().is_some_and(|cause| cause.is::<Closed>())
}

/// Returns whether the store has the batch that ends at `head`.
///
/// # Errors
/// If the store does not answer.
pub fn has_batch(upstream: &dyn Upstream, head: &Head) -> Result<bool, UpstreamError> {
    match has_rows_after(upstream, head) {
        Ok(_) => Ok(true),
        Err(UpstreamError::Gone { .. } | UpstreamError::Changed { .. }) => Ok(false),
        Err(error) => Err(error),
    }
}
