//! The program as its users run it. These tests are slow, so they run only with `cargo test --test cli`.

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
mod board;
#[cfg(target_os = "linux")]
mod consortium;
mod curl;
mod daily;
#[cfg(target_os = "linux")]
mod demo_board;
mod encodings;
mod enforcement;
mod explain;
mod first_release;
mod fixtures;
mod gate;
mod guesses;
mod harness;
mod history;
mod hostile;
mod import_dates;
mod import_headers;
mod mistakes;
mod model_files;
mod operations;
mod past_approvals;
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

/// Other tests fail without these programs too, but don't say why.
#[test]
fn python3_curl_and_jq_are_installed() {
    for tool in ["python3", "curl", "jq"] {
        let ran = std::process::Command::new(tool).arg("--version").output();
        assert!(ran.is_ok(), "install {tool}, which these tests need");
    }
}
