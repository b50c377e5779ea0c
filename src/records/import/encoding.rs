//! The encoding that a user names for a log, and how earlier releases read a log that was not UTF-8.

use std::fmt;
use std::str::FromStr;

use encoding_rs::{Encoding, UTF_16BE, UTF_16LE, WINDOWS_1252};
use serde::Deserialize;

/// The character encoding of a log, by a name such as `windows-1252`, `shift_jis` or `utf-16le`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub struct LogEncoding(pub(super) &'static Encoding);

/// A name is not that of a supported encoding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("expected an encoding such as windows-1252, iso-8859-2, shift_jis or utf-16le")]
#[non_exhaustive]
pub struct UnknownEncoding;

impl FromStr for LogEncoding {
    type Err = UnknownEncoding;

    fn from_str(name: &str) -> Result<Self, UnknownEncoding> {
        let encoding = Encoding::for_label(name.as_bytes()).ok_or(UnknownEncoding)?;
        // This leaves out ISO-2022, in which the bytes of a row depend on the rows before it.
        if encoding.is_ascii_compatible() || [UTF_16LE, UTF_16BE].contains(&encoding) {
            Ok(Self(encoding))
        } else {
            Err(UnknownEncoding)
        }
    }
}

impl TryFrom<String> for LogEncoding {
    type Error = UnknownEncoding;

    fn try_from(name: String) -> Result<Self, UnknownEncoding> {
        name.parse()
    }
}

impl fmt::Display for LogEncoding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0.name())
    }
}

/// Reads bytes as earlier releases did: as UTF-8 where they are valid, and otherwise as Windows-1252.
///
/// Saved positions and pseudonyms were made from this text. Use it only to recognize what is already recorded.
#[must_use]
pub fn as_first_recorded(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        text += chunk.valid();
        text += &WINDOWS_1252.decode_without_bom_handling(chunk.invalid()).0;
    }
    text
}
