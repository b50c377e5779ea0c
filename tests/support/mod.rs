//! The set-up that the Rust tests of several crates share. Each test program includes it with `#[path]`.

#![allow(dead_code, reason = "no test program needs all of it")]
#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::panic,
    clippy::unwrap_used,
    reason = "tests use sockets and clocks, and fail loudly"
)]

pub mod http;
pub mod waiting;

/// Whether sweeps run at their full size, as in `.ci/sweeps`. Otherwise each runs a sample.
pub fn is_full_sweep() -> bool {
    std::env::var_os("ALTHING_SWEEPS").is_some()
}
