//! Pending stops: freezes and revocations that deny as soon as enough members have signed them, recorded or not.
//!
//! A stop is counted until it first has enough approvals. That result, its *verdict*, is stored and never counted
//! again, so no later ballot, admission or rival freeze can undo it. Only these things end a verdict:
//!
//! - the ledger records the stop, or lifts the freeze;
//! - the freeze runs out;
//! - the group replaces a key that the verdict needed;
//! - three days pass after the ledger closed the vote, or after a stop arrived complete that had lapsed here;
//! - the operator dismisses it.
//!
//! [`pool`] holds the statements and verdicts, [`count`] counts the approvals, [`sums`] adds up those of identical stops,
//! and [`judged`] works out whether each stop denies now and can still be recorded.

mod count;
mod judged;
mod planning;
mod pool;
mod progress;
mod stored;
mod sums;

pub(crate) use judged::{JudgedStop, Obstacle};
pub(crate) use planning::KnownStops;
pub(crate) use pool::{Pool, ledger_has_stops};
pub use progress::{StopProgress, StopState};
pub(crate) use progress::{progress_of, progress_of_all};
