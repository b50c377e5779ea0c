//! A row as it leaves the decoder, and the form in which a saved position hashes it.

use std::borrow::Cow;

use althing::internal::records::as_first_recorded;
use encoding_rs::{Encoding, UTF_8};

use crate::spans::traces::own_part;
use crate::text::BadByte;
use crate::{Format, Result};

#[derive(Clone, Copy)]
pub(crate) struct Row<'a> {
    /// UTF-8 without a line break, plus any bytes that could not be decoded. An empty line is an empty row.
    pub(crate) bytes: &'a [u8],
    pub(crate) format: Format,
    pub(crate) encoding: &'static Encoding,
    /// The first bad byte of the input, if this row has one too.
    pub(crate) bad_byte: Option<BadByte>,
}

impl<'a> Row<'a> {
    /// Refuses a row that could not be decoded.
    pub(crate) fn require_text(&self) -> Result {
        self.bad_byte.map_or(Ok(()), |bad| Err(bad.in_log()))
    }

    /// Returns what a saved position hashes.
    ///
    /// It depends on the bytes in the file, and not on the encoding that is named for them. Otherwise a log would be
    /// recorded again as soon as its operator names or corrects the encoding.
    pub(crate) fn hashed_part(&self) -> Cow<'a, [u8]> {
        let own = own_part(self.bytes);
        let is_unicode = self.encoding.output_encoding() == UTF_8;
        if is_unicode && self.bad_byte.is_none() || own.is_ascii() {
            return Cow::Borrowed(own);
        }

        let saved = self.encode_again(own);
        if self.format == Format::Lines {
            return Cow::Owned(saved);
        }
        Cow::Owned(as_first_recorded(&saved).into_bytes())
    }

    /// Returns the bytes that the row would have if it had not been decoded.
    fn encode_again(&self, row: &[u8]) -> Vec<u8> {
        let mut saved = Vec::with_capacity(row.len());
        for chunk in row.utf8_chunks() {
            for letter in chunk.valid().chars() {
                let mut buffer = [0; 4];
                let (bytes, ..) = self.encoding.encode(letter.encode_utf8(&mut buffer));
                saved.extend_from_slice(&bytes);
                // A letter of Shift_JIS, GBK or Big5 can end in the byte of a backslash, which is escaped in a cell.
                if self.format == Format::Csv && matches!(*bytes, [_, b'\\']) {
                    saved.push(b'\\');
                }
            }
            saved.extend_from_slice(chunk.invalid());
        }
        saved
    }
}
