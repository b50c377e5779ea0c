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
//! [`pool`] holds the statements and verdicts, [`count`] counts the approvals, and [`judged`] works out whether each
//! stop denies now and can still be recorded.

mod count;
mod joining;
mod judged;
mod planning;
mod pool;
mod progress;
mod stored;

pub use joining::open_stop;
#[cfg(test)]
pub(crate) use joining::stop_to_join;
pub(crate) use joining::{freeze_to_sign, split_approvers, stops_to_sign, unsigned_twins};
pub(crate) use judged::{JudgedStop, Obstacle};
pub(crate) use planning::KnownStops;
pub(crate) use pool::Pool;
pub use progress::{StopProgress, StopState};
pub(crate) use progress::{progress_of, progress_of_all};
