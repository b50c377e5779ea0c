//! Logs that were kept before, and what can be checked of them.

use std::collections::BTreeMap;
use std::path::Path;

use serde::Serialize;
use serde_json::value::RawValue;

use super::book::RecordBook;
use super::{RecordKind, RecordsError};
use crate::storage::LockTimeout;
use crate::values::digest::Digest;
use crate::values::time::Timestamp;

/// A log that somebody else wrote. Its entries are not made to look like ours: its hash is recorded, and what was found.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct OlderLog {
    /// The number of its entries.
    pub entries: u64,
    /// `hash-chain`, of which every link was checked; `json-list`; or `text`.
    pub format: &'static str,
    /// The hash of the last entry of a hash chain.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_hash: Option<String>,
    /// The SHA-256 of the whole file.
    pub sha256: Digest,
}

/// A hash chain that is broken.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: expected the hash of the line before, and its own over all else in it")]
pub struct BrokenChain {
    /// The first line that does not fit.
    pub line: usize,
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

    /// Looks at a log, and follows its hashes if it has some: each over the entry's JSON with sorted keys, without spaces and
    /// without `entry_hash`.
    ///
    /// # Errors
    /// [`BrokenChain`].
    pub fn examine(bytes: &[u8]) -> Result<Self, BrokenChain> {
        let text = String::from_utf8_lossy(bytes);
        let lines: Vec<&str> = text
            .lines()
            .filter(|line| !line.trim().is_empty())
            .collect();
        let list: Option<Vec<&RawValue>> = serde_json::from_str(&text).ok();
        let (entries, format, last_hash) = if hashes(lines.first().copied()).is_some() {
            (lines.len(), "hash-chain", Some(follow(&lines)?))
        } else if let Some(list) = list {
            (list.len(), "json-list", None)
        } else {
            (lines.len(), "text", None)
        };
        Ok(Self {
            entries: entries as u64,
            format,
            last_hash,
            sha256: Digest::of(bytes),
        })
    }
}

/// Follows a chain, and returns its last hash.
fn follow(lines: &[&str]) -> Result<String, BrokenChain> {
    let mut last = Digest::ZERO.to_string();
    for (place, line) in lines.iter().enumerate() {
        let broken = BrokenChain { line: place + 1 };
        let (previous, own, covered) = hashes(Some(line)).ok_or(broken)?;
        if previous != last || own != Digest::of(covered.as_bytes()).to_string() {
            return Err(broken);
        }
        last = own;
    }
    Ok(last)
}

/// The hash of the entry before, an entry's own, and what that covers.
fn hashes(line: Option<&str>) -> Option<(String, String, String)> {
    let mut members: BTreeMap<String, &RawValue> = serde_json::from_str(line?).ok()?;
    let own = serde_json::from_str(members.remove("entry_hash")?.get()).ok()?;
    let previous = serde_json::from_str(members.get("prev_hash")?.get()).ok()?;
    Some((previous, own, object(&members)))
}

fn object(members: &BTreeMap<String, &RawValue>) -> String {
    let quoted = |name: &str| serde_json::to_string(name).unwrap_or_default();
    let members = members.iter();
    let members: Vec<String> = members
        .map(|(name, value)| format!("{}:{}", quoted(name), sorted(value.get())))
        .collect();
    format!("{{{}}}", members.join(","))
}

/// A value with sorted keys and without spaces. Strings and numbers stay as they were written.
fn sorted(value: &str) -> String {
    if let Ok(members) = serde_json::from_str::<BTreeMap<String, &RawValue>>(value) {
        return object(&members);
    }
    if let Ok(items) = serde_json::from_str::<Vec<&RawValue>>(value) {
        let items: Vec<String> = items.iter().map(|it| sorted(it.get())).collect();
        return format!("[{}]", items.join(","));
    }
    value.to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// As Python's `json.dumps(entry, sort_keys=True, separators=(",", ":"))` gives it.
    fn entry(previous: &str, risk: &str) -> (String, String) {
        let covered =
            format!(r#"{{"a":{{"b":[1,{risk}],"c":"x: y, z"}},"prev_hash":"{previous}"}}"#);
        let own = Digest::of(covered.as_bytes()).to_string();
        let line = format!(
            r#"{{"prev_hash": "{previous}", "a": {{"c": "x: y, z", "b": [1, {risk}]}}, "entry_hash": "{own}"}}"#
        );
        (line, own)
    }

    #[test]
    fn each_link_of_an_older_chain_is_checked() {
        let (first, hash) = entry(&Digest::ZERO.to_string(), "0.50");
        let (second, last) = entry(&hash, "1e-05");
        let log = format!("{first}\n{second}\n");
        let found = OlderLog::examine(log.as_bytes()).unwrap();
        assert_eq!(
            (found.entries, found.format, found.last_hash),
            (2, "hash-chain", Some(last))
        );
        for (changed, line) in [
            (log.replace("0.50", "0.51"), 1),
            (log.replace("1e-05", "2e-05"), 2),
            (format!("{second}\n"), 1),
            (format!("{first}\n{first}\n"), 2),
            (format!("{first}\nno entry\n"), 2),
        ] {
            assert_eq!(
                OlderLog::examine(changed.as_bytes()),
                Err(BrokenChain { line })
            );
        }
    }

    #[test]
    fn of_other_logs_the_entries_are_counted() {
        for (log, entries, format) in [
            (
                r#"[{"operation":"vote_cast"},{"operation":"node_added"}]"#,
                2,
                "json-list",
            ),
            ("a,b\n1,2\n\n3,4\n", 3, "text"),
            ("", 0, "text"),
        ] {
            let found = OlderLog::examine(log.as_bytes()).unwrap();
            assert_eq!((found.entries, found.format), (entries, format), "{log}");
        }
    }
}
