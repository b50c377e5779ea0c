//! Joins storage to the rules: replays a ledger's files into a [`LedgerView`], and appends to them with a
//! [`LedgerWriter`].
//!
//! [`ViewLoader`] speeds up opening with a snapshot, and [`proofs`] builds Merkle proofs from the files. Everything
//! here is synchronous. The `ledger` module builds the shared, thread-safe handle on top, and re-exports these items.

pub mod clock;
pub(crate) mod dating;
mod error;
pub(crate) mod history;
mod loader;
mod pager;
pub(crate) mod progress;
pub mod proofs;
pub(crate) mod snapshot;
mod view;
pub(crate) mod writer;

pub use error::LedgerError;
pub use loader::ViewLoader;
pub use pager::{Pager, REPLAY_WINDOW};
pub use progress::{Cancellation, OnProgress, Progress};
pub use snapshot::reading_pages;
pub use view::LedgerView;
pub use writer::{LedgerWriter, SharedVerifier};
