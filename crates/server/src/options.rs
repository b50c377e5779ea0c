//! Further settings of a server.

use althing::authorization::PinnedHeads;
use althing::values::time::Seconds;

/// Settings for [`serve_with`](crate::serve_with), in addition to a [`ServerConfig`](crate::ServerConfig).
#[derive(Debug, Default)]
pub struct ServerOptions {
    pub(crate) max_staleness: Option<Seconds>,
    pub(crate) pinned_heads: Option<PinnedHeads>,
}

impl ServerOptions {
    /// Makes grants unavailable once the host's last signature is older than `limit`.
    #[must_use]
    pub fn with_max_staleness(mut self, limit: impl Into<Option<Seconds>>) -> Self {
        self.max_staleness = limit.into();
        self
    }

    /// Verifies the ledger against its pinned head at start-up, and pins new heads while the server runs.
    #[must_use]
    pub fn with_pinned_heads(mut self, heads: impl Into<Option<PinnedHeads>>) -> Self {
        self.pinned_heads = heads.into();
        self
    }
}
