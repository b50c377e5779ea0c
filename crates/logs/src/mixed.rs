//! Lines of UTF-8 in a log of UTF-16, as a second writer leaves them. Decoded, they would run into the next row, or shift
//! all later rows by a byte.

use encoding_rs::{Encoding, UTF_16BE, UTF_16LE};

use crate::MAX_ROW_BYTES;

/// The start of a shorter line may be UTF-16 after all, because some characters have the byte of a line break.
const MIN_BYTES: usize = 16;

pub(crate) struct Utf8Lines {
    line_break: [u8; 2],
    line: Vec<u8>,
    pub(crate) count: u64,
}

impl Utf8Lines {
    /// Returns `None` unless the encoding is UTF-16.
    pub(crate) fn among(encoding: &'static Encoding) -> Option<Self> {
        let line_break = match encoding {
            _ if encoding == UTF_16LE => *b"\n\0",
            _ if encoding == UTF_16BE => *b"\0\n",
            _ => return None,
        };
        Some(Self {
            line_break,
            line: Vec::new(),
            count: 0,
        })
    }

    /// Returns the lines of UTF-16 that the input completes, and counts the others.
    pub(crate) fn take_out(&mut self, input: &[u8], is_last: bool) -> Vec<u8> {
        let mut kept = Vec::with_capacity(input.len());
        for byte in input {
            self.line.push(*byte);
            let length = self.line.len();
            if *byte == b'\n' && is_utf8_row(&self.line) {
                self.count += 1;
                self.line.clear();
            } else if length.is_multiple_of(2)
                && (self.line.ends_with(&self.line_break) || length > MAX_ROW_BYTES)
            {
                kept.append(&mut self.line);
            }
        }
        if is_last {
            kept.append(&mut self.line);
        }
        kept
    }
}

/// In UTF-16, the delimiter between two fields has a zero byte.
fn is_utf8_row(line: &[u8]) -> bool {
    line.len() >= MIN_BYTES && !line.contains(&0) && str::from_utf8(line).is_ok()
}
