//! The record log on disk: its writer, anchors, search, verification, deletions and restores.
//!
//! It builds on `storage`, so records get the ledger's crash recovery. One thread writes (`writer`), which lets many
//! records share an fsync, and every reader parses lines through `stored`.

pub(crate) mod anchors;
pub(crate) mod book;
pub(crate) mod completeness;
pub(crate) mod coverage;
pub(crate) mod deletion;
pub(crate) mod disk;
pub(crate) mod draft;
pub(crate) mod export;
pub(crate) mod extent;
pub(crate) mod findings;
pub(crate) mod marks;
mod naming;
pub(crate) mod proof;
pub(crate) mod record_log;
pub(crate) mod restores;
mod resuming;
pub(crate) mod retraction;
pub(crate) mod search;
pub(crate) mod settings;
pub(crate) mod spool;
pub(crate) mod stored;
pub(crate) mod verifying;
pub(crate) mod writer;
