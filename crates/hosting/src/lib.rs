//! An Althing installation: one member, the host, writes the ledger, and everyone else verifies a replica of it.
//!
//! [`Node`] is the way to open an installation, ask it, write to it and follow its events, whatever its role. It applies
//! every safeguard: pinned heads, the host's clock and restore guards, the outbox, pending stops and peers. A
//! [`Follower`] keeps a node up to date in the background.
//!
//! The other types are the parts of replication, for programs that bring their own [`HostConnection`].

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "it is about files and connections"
)]

mod attendant;
mod candidacy;
mod changes;
mod cluster;
mod confirmations;
mod connection;
mod copy;
mod discarded;
mod dropped;
mod error;
mod fate;
mod follower;
mod heads;
mod history;
mod http;
mod installation;
mod keyring;
mod leases;
mod login;
mod machine_key;
mod node;
mod outbox;
mod peers;
mod place;
mod published;
mod replica;
mod restore;
mod service_client;
mod stops;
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
pub use heads::SignedHeads;
#[allow(deprecated, reason = "released")]
pub use heads::merged;
pub use history::RestoredEntries;
pub use http::HttpHost;
pub use login::HostLogin;
pub use machine_key::MachineKey;
pub use node::{Declined, Node, NodeBuilder, NodeError, SyncReport};
pub use outbox::{SentStatement, sent};
pub use place::{followed_host, known_checkpoint};
#[allow(deprecated, reason = "released")]
pub use place::{set_followed_host, vouched_until};
pub use published::compare_published;
pub use service_client::ServiceClient;
pub use transport::HttpReceiver;

/// Shared with Althing's own server and CLI. Not part of the stable API.
#[doc(hidden)]
pub mod internal {
    pub use crate::attendant::Attendant;
    pub use crate::changes::Changes;
    pub use crate::cluster::{ClusterStatus, RECORD_STATE};
    pub use crate::confirmations::Holdings;
    pub use crate::connection::{ClusterStart, Connection, Connector};
    pub use crate::installation::admit::Reason;
    pub use crate::installation::roster::ReplicaId;
    pub use crate::leases::{Lease, Point, RENEWAL};
    pub use crate::node::{ConfirmedStop, FindVotingKey, Mesh, OpenLease};
    pub use crate::node::{
        Election, JoinOptions, NodeReport, Reach, Serving, SyncOptions, check_address,
    };
    pub use crate::peers::{Parcel, PeerRequest, StopFeed, Summary};
    pub use crate::place::is_node_running;
    pub use crate::stops::{StopProgress, StopState, open_stop};
}

/// A panic can't leave these values inconsistent: they are caches of what is on disk.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Runs the examples of the library guide as doctests.
#[cfg(doctest)]
#[doc = include_str!("../../../docs/library.md")]
pub struct LibraryGuide;
