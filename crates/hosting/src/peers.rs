//! What members' installations tell each other without the host.
//!
//! An exchange carries pending stops, elections, addresses, entries and confirmations. The receiver verifies each by
//! its own signature, so a peer can withhold things but can't forge them. Only the host's signature proves freshness.

mod book;
mod cache;
mod message;

use std::time::Duration;

pub(crate) use book::Book;
pub(crate) use cache::{CachedBook, CachedStops, SharedStops};
pub(crate) use message::{Announcement, Budget, RequestHeader, id_of, tag_of};
pub use message::{Parcel, PeerRequest, StopFeed, Summary};

/// The most bytes of one request or reply.
pub(crate) const MAX_BYTES: usize = 1 << 20;

/// How long a poll waits for news.
pub(crate) const LONG_POLL: Duration = Duration::from_secs(30);

/// The version that this installation reports.
pub(crate) const VERSION: &str = env!("CARGO_PKG_VERSION");
