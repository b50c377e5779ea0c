//! Clusters of real processes on this machine.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    missing_docs,
    reason = "tests read and write files, look at the machine, and fail loudly"
)]

mod decisions;
mod equivocator;
mod faults;
mod halfopen;
mod harness;
mod liar;
mod logging;
mod members;
mod network;
mod restores;
mod schedules;
mod situations;
mod starts;
#[path = "../../../../tests/support/mod.rs"]
mod support;
mod time;
