//! Replication: one member, the host, writes the ledger, and everyone else verifies a replica of it.
//!
//! A [`Follower`] keeps a replica up to date in the background. It is built from parts that work with any
//! [`HostConnection`]: the host signs checkpoints ([`SignedHeads`]), a [`LedgerCopy`] fetches, verifies and cosigns, and
//! more than half of the weight can elect another host ([`Candidacy`]).

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "it is about files and connections"
)]

mod candidacy;
mod connection;
mod copy;
mod discarded;
mod dropped;
mod error;
mod failover;
mod fate;
mod follower;
mod heads;
mod http;
mod keyring;
mod login;
mod machine_key;
mod node;
mod outbox;
mod place;
mod published;
mod replica;
mod restore;
mod service_client;
mod time;
mod transport;
mod witness;

use std::sync::{Mutex, MutexGuard, PoisonError};

pub use candidacy::Candidacy;
pub use connection::{HostConnection, HostError};
pub use copy::{CopyStatus, LedgerCopy};
pub use dropped::{DroppedStatement, dropped_statements};
pub use error::CopyError;
pub use follower::{Follower, FollowerBuilder};
pub use heads::{SignedHeads, merged};
pub use http::HttpHost;
pub use login::HostLogin;
pub use machine_key::MachineKey;
pub use outbox::{SentStatement, sent};
pub use place::{followed_host, known_checkpoint, set_followed_host, vouched_until};
pub use published::compare_published;
pub use restore::RestoredEntries;
pub use service_client::ServiceClient;
pub use transport::HttpReceiver;

/// Shared with Althing's own server and CLI. Not part of the stable API.
#[doc(hidden)]
pub mod internal {
    pub use crate::copy::Synced;
    pub use crate::dropped::dismiss_lost;
    pub use crate::follower::spawn;
    pub use crate::node::{
        Node, NodeError, check_history, check_journal, confirm_time, has_hosted,
    };
    pub use crate::replica::{Connection, Connector, Replica, Settings};
}

/// A panic can't leave these values inconsistent: they are caches of what is on disk.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Runs the examples of the library guide as doctests.
#[cfg(doctest)]
#[doc = include_str!("../../../docs/library.md")]
pub struct LibraryGuide;
