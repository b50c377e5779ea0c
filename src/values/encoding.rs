//! From the bytes of a file that a user has saved to its text.

use std::io::{self, Read};

use encoding_rs::{DecoderResult, UTF_8};
use zeroize::Zeroizing;

/// The size limit for a file with a passphrase, a token or another secret.
pub const MAX_SECRET_BYTES: usize = 64 << 10;

/// The size limit for a file of certificates. A system's whole bundle has about 200 kB.
pub const MAX_CERTIFICATE_BYTES: usize = 4 << 20;

/// Enough for a private key or a token. Wiping costs time for the whole buffer, and most commands read several.
const FIRST_BUFFER_BYTES: usize = 256;

/// A file is in an encoding that it does not name, so any reading of it would be a guess.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("line {line} is not valid UTF-8; save the file again with the encoding UTF-8")]
pub struct NotText {
    /// The first line with such a byte, counted from 1.
    pub line: usize,
}

impl From<NotText> for io::Error {
    fn from(error: NotText) -> Self {
        Self::new(io::ErrorKind::InvalidData, error)
    }
}

/// Decodes UTF-8, or the encoding that a byte order mark names. The mark is dropped.
///
/// # Errors
/// If a byte is not valid in that encoding, or is zero, as in UTF-16 without a mark.
pub fn decode(bytes: &[u8]) -> Result<Zeroizing<String>, NotText> {
    let mut decoder = UTF_8.new_decoder();
    // A buffer that grows would leave copies of a secret behind.
    let room = decoder.max_utf8_buffer_length_without_replacement(bytes.len());
    let mut text = Zeroizing::new(String::with_capacity(room.unwrap_or_default()));
    let (result, _) = decoder.decode_to_string_without_replacement(bytes, &mut text, true);

    let bad_byte = (result != DecoderResult::InputEmpty).then_some(text.len());
    if let Some(valid) = text.find('\0').or(bad_byte) {
        let line = text[..valid].matches('\n').count() + 1;
        return Err(NotText { line });
    }
    Ok(text)
}

/// Reads and [decodes](decode) a file of at most `limit` bytes.
///
/// # Errors
/// [`io::ErrorKind::FileTooLarge`] above the limit, `NotText`, or the error of the source.
pub fn read(source: impl Read, limit: usize) -> io::Result<Zeroizing<String>> {
    decode_up_to(&read_wiping(source.take(limit as u64 + 1))?, limit)
}

/// As [`read`], without the time that it takes to wipe the text from memory.
pub(crate) fn read_public(source: impl Read, limit: usize) -> io::Result<String> {
    let mut bytes = Vec::new();
    source.take(limit as u64 + 1).read_to_end(&mut bytes)?;
    Ok(std::mem::take(&mut *decode_up_to(&bytes, limit)?))
}

fn decode_up_to(bytes: &[u8], limit: usize) -> io::Result<Zeroizing<String>> {
    if bytes.len() > limit {
        let message = format!(
            "expected at most {} KiB, found more; check that it is the right file",
            limit >> 10
        );
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, message));
    }
    Ok(decode(bytes)?)
}

/// As [`Read::read_to_end`], whose buffer would leave copies of a secret behind as it grows.
fn read_wiping(mut source: impl Read) -> io::Result<Zeroizing<Vec<u8>>> {
    let mut bytes = Zeroizing::new(Vec::with_capacity(FIRST_BUFFER_BYTES));
    loop {
        let room = bytes.capacity() - bytes.len();
        if source.by_ref().take(room as u64).read_to_end(&mut bytes)? < room {
            return Ok(bytes);
        }
        let mut larger = Zeroizing::new(Vec::with_capacity(2 * bytes.len()));
        larger.extend_from_slice(&bytes);
        bytes = larger;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_utf_8_and_marked_utf_16_are_text() {
        let cases: [(&[u8], Result<&str, usize>); 9] = [
            (b"", Ok("")),
            (b"a\n\xc5\xbb", Ok("a\nŻ")),
            (b"\xef\xbb\xbfa\n\xc5\xbb", Ok("a\nŻ")),
            (b"\xff\xfea\0\n\0\x7b\x01", Ok("a\nŻ")),
            (b"\xfe\xff\0a\0\n\x01\x7b", Ok("a\nŻ")),
            (b"a\n\xaf", Err(2)),
            (b"\xef\xbf\xbd\n\xaf", Err(2)),
            (b"a\0\n\0", Err(1)),
            (b"\xff\xfea\0\n\0b", Err(2)),
        ];
        for (bytes, expected) in cases {
            let text = decode(bytes);
            let found = text.as_ref().map(|text| text.as_str());
            assert_eq!(found.map_err(|error| error.line), expected, "{bytes:?}");
        }
    }

    #[test]
    fn a_file_is_read_whole_across_the_growth_of_its_buffer() {
        for length in [0, FIRST_BUFFER_BYTES, FIRST_BUFFER_BYTES + 1, 100_000] {
            let text = String::from_iter(('a'..='z').cycle().take(length));
            assert_eq!(*read(text.as_bytes(), 100_000).unwrap(), text);
        }
    }

    #[test]
    fn an_endless_file_is_refused() {
        assert_eq!(read(&b"abc"[..], 3).unwrap().as_str(), "abc");
        let error = read(io::repeat(b'a'), 3).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::FileTooLarge);
    }
}
