//! A board's unfinished business: its founding, drafts and handovers.
//!
//! Members with only a browser have nowhere to keep these, so the server keeps them in side files. None of it changes
//! the ledger until members have signed.

pub(crate) mod drafts;
pub mod founding;
pub(crate) mod handover;
pub(crate) mod hosted_keys;
