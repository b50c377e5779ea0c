//! One ledger in a real PostgreSQL server, which each test starts for itself.
//!
//! Needs `initdb` and `postgres` of PostgreSQL 15 or newer, as Debian's package `postgresql` has them. Root runs them as
//! the user `postgres`. The pooler's tests need `pgbouncer` on the PATH.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    missing_docs,
    reason = "tests read and write files, look at the machine, and fail loudly"
)]

mod access;
mod address;
mod hostile;
mod machines;
mod moves;
mod node;
mod pooler;
mod processes;
mod program;
mod rows;
mod server;
mod stops;
mod store;
#[path = "../../../../tests/support/mod.rs"]
mod support;
mod tampering;
mod waiting;
