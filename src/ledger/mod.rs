//! An open ledger: reads, checks, submissions and subscriptions.
//!
//! [`Ledger`] is a thread-safe handle with two halves. Reads use the latest immutable [`LedgerView`], which is advanced
//! first if the files have grown. Submissions go to a background thread that owns the [`LedgerWriter`], and that
//! publishes a new view after each write. That thread holds the write lock only while it writes, so several processes
//! can share a directory.

mod authorize;
pub(crate) mod builders;
mod cache;
#[doc(hidden)]
pub mod cluster;
mod freshness;
mod handle;
mod live;
mod moment;
pub mod past;
pub mod repair;
pub mod signing;
mod subscription;
mod thread;
mod threads;
mod time_control;
mod trouble;

pub use crate::view::dating::{
    ClockError, MAX_CLOCK_JUMP, MAX_CLOCK_LEAD, MAX_SILENCE, time_after,
};
pub use crate::view::history::replay_on_all_cores;
pub use crate::view::writer::{Decisions, MAX_GROUP_BYTES, SubmitResult, WriteTime};
#[doc(hidden)]
pub use crate::view::{
    Cancellation, OnProgress, Pager, Progress, REPLAY_WINDOW, ViewLoader, reading_pages,
};
pub use crate::view::{LedgerError, LedgerView, LedgerWriter, SharedVerifier, clock, proofs};
pub use handle::{Ledger, LedgerObserver, LedgerOptions};
pub use moment::Moment;
pub use subscription::Subscription;
pub use trouble::WriteTrouble;
