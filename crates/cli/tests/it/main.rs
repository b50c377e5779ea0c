//! The program as its users run it.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    missing_docs,
    reason = "tests read and write files and fail loudly"
)]

mod authorization;
#[cfg(target_os = "linux")]
mod board;
mod consortium;
mod daily;
#[cfg(target_os = "linux")]
mod demo_board;
mod enforcement;
mod explain;
mod first_release;
mod gate;
mod guesses;
mod harness;
mod history;
mod hostile;
mod import_headers;
mod mistakes;
mod model_files;
mod operations;
mod plans;
mod receipts;
mod records;
mod released;
mod server;
mod simulate;
mod start_up;
mod story;
#[path = "../../../../tests/support/mod.rs"]
mod support;
mod typed;
