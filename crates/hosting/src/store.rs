//! The side files of a ledger directory, which several processes share.

pub(crate) mod queue;
pub(crate) mod statements;
