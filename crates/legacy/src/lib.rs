//! Reads ledgers of Althing's first release (format 1), and plans their migration.
//!
//! **This crate is internal.** Only [`History`] is supported, and any release may change the rest.
//!
//! A [`History`] is built from the recorded events. Hashes, links and signatures are verified, but decisions are not
//! recomputed, so nothing here answers an authorization question. Reports are JSON in that release's shapes.

#![warn(unreachable_pub)]

mod audit;
mod founding;
mod grants;
mod history;
mod members;
mod plan;
mod policy;
mod predictions;
mod proposals;
mod receipt;
mod signatures;

use std::io::Read as _;
use std::path::Path;

use althing::internal::files;
use serde::de::DeserializeOwned;
use serde_json::Value;

pub use founding::is_migration;
pub use history::History;
pub use plan::GrantStep;
pub use predictions::recorded_prediction;
pub use receipt::describe_receipt;

/// The first founder appears within this many bytes.
const RECOGNIZED_WITHIN: usize = 512;

/// Whether these bytes begin with the first entry of a first-release ledger.
#[must_use]
pub fn is_first_release(lines: &[u8]) -> bool {
    // Both formats say "v":1. Today's founding starts with its signatures, and identifies founders by key.
    let start = String::from_utf8_lossy(&lines[..lines.len().min(RECOGNIZED_WITHIN)]);
    start.contains(r#""operation":"ledger_created","data":{"statement":{"#)
        && start.contains(r#""founders":[{"did":"#)
}

/// Whether a directory holds a first-release ledger. Nothing is written or locked.
#[must_use]
pub fn holds_first_release(dir: &Path) -> bool {
    let segment = files::resolve(dir).join("ledger/00000000000000000001.jsonl");
    let mut start = Vec::new();
    let read = files::open(&segment)
        .and_then(|file| file.take(RECOGNIZED_WITHIN as u64).read_to_end(&mut start));
    read.is_ok() && is_first_release(&start)
}

/// Why first-release data was rejected.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{message}")]
pub struct LegacyError {
    code: &'static str,
    message: String,
}

impl LegacyError {
    fn new(code: &'static str, message: impl ToString) -> Self {
        let message = message.to_string();
        Self { code, message }
    }

    fn malformed(problem: impl ToString) -> Self {
        Self::new("event.malformed", problem)
    }

    /// The stable code.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        self.code
    }
}

/// Reads one field of an event.
fn field<T: DeserializeOwned>(object: &Value, name: &str) -> Result<T, LegacyError> {
    T::deserialize(&object[name])
        .map_err(|error| LegacyError::malformed(format!("{name}: {error}")))
}

/// Returns the text of a JSON string, or an empty string for any other value.
fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
