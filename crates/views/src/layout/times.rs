//! Times as tables and sentences show them.

use crate::text;
use althing::Timestamp;

/// `2027-03-10 11:00 UTC`.
pub fn time(at: Timestamp) -> String {
    text::formatted(at, "%Y-%m-%d %H:%M UTC")
}

/// `2027-03-10 11:00:02 UTC`.
pub fn log_time(at: Timestamp) -> String {
    format!("{} UTC", text::time(at))
}
