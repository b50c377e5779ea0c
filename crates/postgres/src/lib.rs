//! One operator's ledger in PostgreSQL.
//!
//! The table is the ledger: each row holds the lines of one append, byte for byte, and a trigger refuses rows that
//! don't extend the head. Each machine keeps a verified cache in the usual file format (see
//! [`upstream`](althing::storage::upstream)), so reads work as they do for a directory. The database is untrusted: its
//! entries are replayed against the rules, and it must never change or lose one that it has served.
//!
//! This tolerates a server that crashes, but not a malicious one. `docs/guides/postgresql.md` says when to use it
//! and how to set it up.

#![warn(unreachable_pub)]
#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "a server is a shell around sockets and clocks"
)]

mod address;
mod connection;
mod failure;
mod moves;
mod rows;
mod schema;
mod servers;
mod table;
mod write_lock;

pub use address::{DatabaseAddress, DatabaseAddressError};
pub use table::PostgresTable;

/// Shared with Althing's own program. Not part of the stable API.
#[doc(hidden)]
pub mod internal {
    pub use crate::failure::hint;
}
