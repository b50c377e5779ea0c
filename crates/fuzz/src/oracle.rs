//! Second opinions, from general libraries instead of the code under test.

use althing::Digest;
use althing::values::MAX_INTEGER;
use serde_json::Value;
use sha2::{Digest as _, Sha256};

/// Returns whether `text` is canonical JSON with integers only: parsed into a tree, looked through, and
/// written again by another canonicalizer.
pub fn is_canonical(text: &str) -> bool {
    let Ok(value) = serde_json::from_str::<Value>(text) else {
        return false;
    };
    is_allowed(&value, 32)
        && serde_json_canonicalizer::to_string(&value).is_ok_and(|written| written == text)
}

/// Nested no deeper than `levels`, integers within ±(2^53 − 1).
fn is_allowed(value: &Value, levels: usize) -> bool {
    match value {
        Value::Number(number) => {
            let magnitude = number.as_i64().map(i64::unsigned_abs).or(number.as_u64());
            magnitude.is_some_and(|magnitude| magnitude <= MAX_INTEGER)
        }
        Value::Array(items) => levels > 0 && items.iter().all(|item| is_allowed(item, levels - 1)),
        Value::Object(members) => {
            levels > 0 && members.values().all(|item| is_allowed(item, levels - 1))
        }
        Value::Null | Value::Bool(_) | Value::String(_) => true,
    }
}

/// Returns whether `text` is an instant of the years 1970 to 9999 as `2026-05-04T09:30:00.000000Z`.
pub fn is_timestamp(text: &str) -> bool {
    let pattern = "dddd-dd-ddTdd:dd:dd.ddddddZ";
    let fits = text.len() == pattern.len()
        && (text.bytes().zip(pattern.bytes())).all(|(found, wanted)| match wanted {
            b'd' => found.is_ascii_digit(),
            wanted => found == wanted,
        });
    let number = |from: usize, to: usize| text[from..to].parse::<u32>().unwrap_or_default();
    fits && (1970..=9999).contains(&number(0, 4))
        && (1..=days(number(0, 4), number(5, 7))).contains(&number(8, 10))
        && number(11, 13) < 24
        && number(14, 16) < 60
        && number(17, 19) < 60
}

/// Returns how many days a month has; none where there is no such month.
const fn days(year: u32, month: u32) -> u32 {
    let leap = year.is_multiple_of(4) && (!year.is_multiple_of(100) || year.is_multiple_of(400));
    match month {
        1 | 3 | 5 | 7 | 8 | 10 | 12 => 31,
        4 | 6 | 9 | 11 => 30,
        2 if leap => 29,
        2 => 28,
        _ => 0,
    }
}

/// Returns whether `text` is a SHA-256 in lowercase hexadecimal.
pub fn is_hash(text: &str) -> bool {
    text.len() == 64
        && text
            .bytes()
            .all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
}

/// SHA-256 without the code under test.
pub fn sha256(bytes: &[u8]) -> Digest {
    Digest::from_bytes(Sha256::digest(bytes).into())
}

/// Rebuilds the hash chain, as a forger would: each with the hash of the one before, and its own.
pub fn with_good_hashes(ledger: &[u8]) -> Vec<u8> {
    let mut chained = Vec::with_capacity(ledger.len());
    let mut previous = Digest::ZERO;
    for line in ledger.split_inclusive(|byte| *byte == b'\n') {
        // Two hashes, the line feed, and what stands around them.
        let Some(end) = line.len().checked_sub(161) else {
            chained.extend_from_slice(line);
            continue;
        };
        let start = chained.len();
        chained.extend_from_slice(&line[..end]);
        chained.extend_from_slice(format!(",\"prev_hash\":\"{previous}\"").as_bytes());
        previous = sha256(&chained[start..]);
        chained.extend_from_slice(format!(",\"entry_hash\":\"{previous}\"}}\n").as_bytes());
    }
    chained
}
