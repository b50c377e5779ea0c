//! What records mean: the verdict on a call, its assessment by today's ledger, uses by day, and enforcement events.
//!
//! Verdicts come from `authorization` and the lines from `store`. Counts are derived from the chain, so their cache can
//! be deleted at any time.

pub(crate) mod assessment;
pub(crate) mod clock;
pub(crate) mod covering;
pub(crate) mod event;
pub(crate) mod judgement;
pub(crate) mod obeyed;
mod process;
pub(crate) mod processes;
pub(crate) mod refusals;
pub(crate) mod tally;
pub(crate) mod uses;
pub(crate) mod versions;
