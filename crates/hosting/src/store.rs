//! The side files of a ledger directory: its role, queue, leases, confirmations and restore state.
//!
//! Several processes share a directory, so these facts live in files. This folder loads and saves them, and leaves the
//! decisions to `protocol`. It does not use `node` or `driver`.

pub(crate) mod claim;
pub(crate) mod confirmations;
pub(crate) mod contacts;
pub(crate) mod denied_starts;
pub(crate) mod installation;
pub(crate) mod invitations;
pub(crate) mod kept_checkpoints;
pub(crate) mod leases;
pub(crate) mod listed_replicas;
pub(crate) mod place;
pub(crate) mod queue;
pub(crate) mod record_tail;
pub(crate) mod spool;
pub(crate) mod statements;
pub(crate) mod use_lists;
