//! The library's [named error codes](althing::internal::codes), and those of reading logs that callers branch on.

pub(crate) use althing::internal::codes::*;

pub(crate) const RECORD_CSV: &str = "record.csv";
pub(crate) const RECORD_JSON: &str = "record.json";
pub(crate) const RECORD_LOG: &str = "record.log";
pub const RECORD_TOO_LARGE: &str = "record.too-large";
