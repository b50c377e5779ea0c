//! The recorded history in files: views of it, its writer, and proofs over it. `ledger` re-exports all of this.

pub mod clock;
pub(crate) mod dating;
mod error;
pub(crate) mod history;
mod loader;
mod progress;
pub mod proofs;
pub(crate) mod snapshot;
mod view;
pub(crate) mod writer;

pub use error::LedgerError;
pub use loader::ViewLoader;
pub use progress::{OnProgress, Progress};
pub use snapshot::reading_pages;
pub use view::LedgerView;
pub use writer::{LedgerWriter, SharedVerifier};
