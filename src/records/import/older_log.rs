//! Records the hash of a log that another program kept, after checking whatever its format allows.

use std::io::{self, BufRead, Read as _};
use std::path::Path;

use serde::Serialize;
use serde_json::value::RawValue;
use sha2::{Digest as _, Sha256};

use super::governance_export;
use super::log_line::{LoggedField, fields_of, lines_of, unquoted};
use super::paths::children;
use crate::records::log::book::RecordBook;
use crate::records::{RecordKind, RecordsError};
use crate::storage::LockTimeout;
use crate::values::digest::Digest;
use crate::values::time::Timestamp;

/// The most bytes that are parsed at once, as a line or a JSON list. A longer line counts as several, and a longer list
/// as text.
const MAX_BYTES: usize = 128 << 20;

/// The deepest values whose keys are sorted.
const MAX_DEPTH: usize = 32;

/// The most findings that are listed individually.
const MOST_FINDINGS: usize = 20;

/// A summary of a log that another program wrote. Its entries don't become records; only its hash and the findings do.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct OlderLog {
    /// The number of its entries.
    pub entries: u64,
    /// A description of each entry of an export that is inconsistent with the others.
    pub findings: Vec<String>,
    /// The detected format: `hash-chain`, of which every link was checked; `pqc-ai-governance`, whose entries were
    /// compared; `json-list`; or `text`.
    pub format: &'static str,
    /// The hash of the last entry of a hash chain.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_hash: Option<String>,
    /// The SHA-256 of the whole file.
    pub sha256: Digest,
}

/// Reasons for which an older log is not recorded.
#[derive(Debug, thiserror::Error)]
pub enum OlderLogError {
    /// Its hash chain is broken at the entry with this number.
    #[error("entry {0}: its hash does not match its content or the previous entry")]
    BrokenChain(u64),
    /// It can't be read.
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl OlderLog {
    /// Records the log under its name, beside a ledger.
    ///
    /// # Errors
    /// [`RecordsError`].
    pub fn record(
        &self,
        name: &str,
        ledger: &Path,
        wait: LockTimeout,
        now: Timestamp,
    ) -> Result<(), RecordsError> {
        let mut book = RecordBook::open(ledger, wait)?;
        book.write_note(RecordKind::OlderLog, Some((name, self.sha256)), self, now)
    }

    /// Reads a log, and verifies its hash chain if it has one. Each `entry_hash` must be the SHA-256 of the entry's
    /// other fields as JSON with sorted keys, either compact or with Python's spacing.
    ///
    /// # Errors
    /// [`OlderLogError`].
    pub fn examine(mut log: impl BufRead) -> Result<Self, OlderLogError> {
        let mut found = Self {
            entries: 0,
            findings: Vec::new(),
            format: "text",
            last_hash: None,
            sha256: Digest::ZERO,
        };

        let (mut hash, mut bytes, mut list) = (Sha256::new(), Vec::new(), Some(String::new()));
        while (&mut log)
            .take(MAX_BYTES as u64)
            .read_until(b'\n', &mut bytes)?
            > 0
        {
            hash.update(&bytes);
            for line in lines_of(&bytes) {
                found.entries += 1;
                list = list
                    .map(|it| it + &line)
                    .filter(|it| it.starts_with('[') && it.len() <= MAX_BYTES);
                found.follow(&line)?;
            }
            bytes.clear();
        }
        found.sha256 = Digest::from_bytes(hash.finalize().into());

        if let Some(Ok(entries)) = list.as_deref().map(serde_json::from_str::<Vec<_>>) {
            found.compare(&entries);
        }
        Ok(found)
    }

    /// Checks the next link. If any line has hashes, all must have them.
    fn follow(&mut self, line: &str) -> Result<(), OlderLogError> {
        let Some((previous, own, is_intact)) = hashes(line) else {
            let broken = |_| Err(OlderLogError::BrokenChain(self.entries));
            return self.last_hash.as_ref().map_or(Ok(()), broken);
        };
        let last = match self.last_hash.take() {
            Some(last) => last,
            None if self.entries == 1 => Digest::ZERO.to_string(),
            None => return Err(OlderLogError::BrokenChain(1)),
        };
        if previous != last || !is_intact {
            return Err(OlderLogError::BrokenChain(self.entries));
        }
        (self.format, self.last_hash) = ("hash-chain", Some(own));
        Ok(())
    }

    fn compare(&mut self, entries: &[&RawValue]) {
        (self.entries, self.format) = (entries.len() as u64, "json-list");
        if let Some(mut findings) = governance_export::findings(entries.iter().map(|it| it.get())) {
            let more = findings.len().saturating_sub(MOST_FINDINGS);
            findings.truncate(MOST_FINDINGS);
            findings.extend((more > 0).then(|| format!("and {more} more")));
            (self.format, self.findings) = ("pqc-ai-governance", findings);
        }
    }
}

/// Returns the hash of the previous entry, the entry's own hash, and whether that is correct.
fn hashes(line: &str) -> Option<(String, String, bool)> {
    let mut fields = fields_of(line)?;
    let place = fields
        .iter()
        .position(|field| field.name == "entry_hash" && field.value != "null")?;
    let own = unquoted(fields.remove(place).value);
    let previous = unquoted(fields.iter().find(|field| field.name == "prev_hash")?.value);
    // The last form keeps nested values as written, because Python sorts integer keys numerically.
    let is_intact = [(" ", 0), ("", 0), (" ", MAX_DEPTH)]
        .into_iter()
        .any(|(space, depth)| {
            Digest::of(sorted_object(&mut fields, space, depth).as_bytes()).to_string() == own
        });
    Some((previous.into(), own.into(), is_intact))
}

fn sorted_object(fields: &mut [LoggedField<'_>], space: &str, depth: usize) -> String {
    fields.sort_by(|one, other| one.name.cmp(&other.name));
    let pairs = fields.iter().map(|field| {
        format!(
            "{}:{space}{}",
            field.quoted,
            sorted(field.value, space, depth + 1)
        )
    });
    format!(
        "{{{}}}",
        pairs.collect::<Vec<_>>().join(&format!(",{space}"))
    )
}

/// Returns a value with sorted keys and `space` after each separator. Strings and numbers stay as written.
fn sorted(value: &str, space: &str, depth: usize) -> String {
    match children(value).filter(|_| depth <= MAX_DEPTH) {
        None => value.to_owned(),
        Some(mut fields) if value.starts_with('{') => sorted_object(&mut fields, space, depth),
        Some(items) => {
            let items = items
                .iter()
                .map(|item| sorted(item.value, space, depth + 1));
            format!("[{}]", items.collect::<Vec<_>>().join(&format!(",{space}")))
        }
    }
}
