//! Parsing JSON from bytes. Not part of the stable API.

use serde::Deserialize;
use serde::de::Error as _;

/// As `serde_json::from_slice`, but with the parser for text. Each of the two parsers is compiled again for every type
/// that it reads, so Althing uses only one.
pub fn from_bytes<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> serde_json::Result<T> {
    serde_json::from_str(as_text(bytes)?)
}

fn as_text(bytes: &[u8]) -> serde_json::Result<&str> {
    str::from_utf8(bytes).map_err(serde_json::Error::custom)
}
