//! What members' installations tell each other without the host.
//!
//! An exchange carries pending stops, elections, addresses, entries and confirmations. The receiver verifies each by
//! its own signature, so a peer can withhold things but can't forge them. Only the host's signature proves freshness.

mod book;
mod cache;
mod message;
mod polls;
mod published;

use std::time::Duration;

pub(crate) use book::AddressBook;
pub(crate) use cache::{CachedBook, CachedStops};
pub(crate) use message::{Announcement, RequestHeader};
pub use message::{PeerRequest, PollReply, StopFeed, SyncMessage};
pub use polls::OpenPoll;
pub(crate) use polls::{Arrivals, OpenPolls};
pub(crate) use published::{Publication, Published};

/// How long a poll of a peer waits for news.
pub(crate) const LONG_POLL: Duration = Duration::from_secs(30);

/// How long a replica with a token waits for the feed. It has one server to ask, so it must notice a dead connection
/// soon.
pub(crate) const FEED_POLL: Duration = Duration::from_secs(5);

/// The version that this installation reports.
pub(crate) const VERSION: &str = env!("CARGO_PKG_VERSION");
