//! Joins storage to the rules: replays a ledger's files into a [`LedgerView`], and appends to them with a
//! [`LedgerWriter`].
//!
//! [`ViewLoader`](loader::ViewLoader) speeds up opening with a snapshot, and [`proofs`] builds Merkle proofs from the files. Everything
//! here is synchronous. The `ledger` module builds the shared, thread-safe handle on top, and re-exports the supported items.

pub mod clock;
pub(crate) mod dating;
mod error;
pub(crate) mod history;
mod ledger_view;
pub(crate) mod loader;
pub(crate) mod pager;
pub(crate) mod progress;
pub(crate) mod proofs;
pub(crate) mod snapshot;
pub(crate) mod writer;

pub use error::LedgerError;
pub use ledger_view::LedgerView;
pub(crate) use pager::Pager;
pub use progress::Cancellation;
pub(crate) use snapshot::reading_pages;
pub use writer::{LedgerWriter, SharedVerifier};
