//! The recorded history in files: views of it, its writer, and proofs over it. `ledger` re-exports all of this.

pub mod clock;
pub(crate) mod dating;
mod error;
pub(crate) mod history;
pub mod proofs;
mod view;
pub(crate) mod writer;

pub use error::LedgerError;
pub use view::LedgerView;
pub use writer::{LedgerWriter, SharedVerifier};
