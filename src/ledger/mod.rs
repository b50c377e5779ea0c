//! An open ledger: reads, checks, submissions and subscriptions.
//!
//! [`Ledger`] is a thread-safe handle with two halves. Reads use the latest immutable [`LedgerView`], which is advanced
//! first if the files have grown. Submissions go to a background thread that owns the [`LedgerWriter`], and that
//! publishes a new view after each write. That thread holds the write lock only while it writes, so several processes
//! can share a directory.

mod authorize;
pub(crate) mod builders;
mod cache;
pub(crate) mod cluster;
mod freshness;
mod handle;
mod live;
mod moment;
pub mod past;
pub(crate) mod repair;
pub mod signing;
mod subscription;
mod thread;
mod threads;
mod time_control;
mod trouble;

pub use crate::view::Cancellation;
pub use crate::view::dating::ClockError;
pub(crate) use crate::view::reading_pages;
pub use crate::view::writer::{Decisions, SubmitResult, WriteTime};
pub use crate::view::{LedgerError, LedgerView, LedgerWriter, SharedVerifier, clock};
pub use handle::{Ledger, LedgerObserver, LedgerOptions};
pub use moment::Moment;
pub use subscription::Subscription;
pub use trouble::WriteTrouble;
