//! Pending stops: freezes and revocations that deny as soon as enough members have signed them, recorded or not.
//!
//! A stop needs no ordering to be safe, since at worst it denies for too long. [`pool`] stores the statements, and
//! [`count`] decides what they amount to, from the ledger and the pool alone.

mod count;
mod judged;
mod pool;
mod progress;
mod votes;

pub(crate) use pool::Pool;
pub use progress::{StopProgress, StopState};
pub use votes::open_stop;
pub(crate) use votes::open_stop_except;
pub(crate) use votes::{recorded_statements, unsigned_twins};
