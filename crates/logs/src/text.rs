//! From bytes to text: gzip, UTF-16 and Windows-1252.

use std::borrow::Cow;
use std::io::Write as _;
use std::mem::take;

use encoding_rs::{UTF_16BE, UTF_16LE, WINDOWS_1252};
use flate2::write::MultiGzDecoder;

use crate::codes;
use crate::{LogError, Result};

/// Beyond this size, gzip input may expand by at most `MAX_RATIO`.
const FREE_BYTES: u64 = 16 << 20;
const MAX_RATIO: u64 = 200;

type Next<'a> = &'a mut dyn FnMut(&[u8]) -> Result;

/// Decompresses and converts UTF-16. Other encodings pass through, for [`repair`].
#[derive(Default)]
pub(crate) struct Text {
    start: Start,
    gzip: Option<MultiGzDecoder<Vec<u8>>>,
    compressed: u64,
    expanded: u64,
    wide: Wide,
}

/// Holds back input until its first two bytes are known.
#[derive(Default)]
struct Start {
    held: Vec<u8>,
    is_past: bool,
}

impl Start {
    /// Returns the bytes to process, and whether they begin the input.
    fn pass<'a>(&mut self, bytes: &'a [u8], is_last: bool) -> (Cow<'a, [u8]>, bool) {
        if self.is_past {
            return (bytes.into(), false);
        }
        self.held.extend_from_slice(bytes);
        self.is_past = is_last || self.held.len() >= 2;
        if self.is_past {
            (take(&mut self.held).into(), true)
        } else {
            (Cow::default(), false)
        }
    }
}

impl Text {
    /// Returns whether the input is neither gzip nor UTF-16, so that its lines are the lines of the decoded text.
    pub(crate) const fn is_plain(&self) -> bool {
        self.gzip.is_none() && self.wide.decoder.is_none()
    }

    pub(crate) fn push(&mut self, bytes: &[u8], is_last: bool, next: Next<'_>) -> Result {
        let (bytes, is_start) = self.start.pass(bytes, is_last);
        if is_start && bytes.starts_with(b"\x1f\x8b") {
            self.gzip = Some(MultiGzDecoder::new(Vec::new()));
        }
        let Some(gzip) = &mut self.gzip else {
            return self.wide.push(&bytes, is_last, next);
        };

        let damaged = |error| {
            LogError::unreadable(format!(
                "the gzip data is damaged or cut off ({error}); check it with `gzip -t`"
            ))
        };
        // Decompress in small pieces to bound memory use: a piece expands about a thousandfold at most.
        for piece in bytes.chunks(4 << 10) {
            gzip.write_all(piece)
                .and_then(|()| gzip.flush())
                .map_err(damaged)?;
            self.compressed += piece.len() as u64;
            self.expanded += gzip.get_ref().len() as u64;
            if self.expanded > FREE_BYTES.max(self.compressed * MAX_RATIO) {
                let message = format!(
                    "the gzip data expands more than {MAX_RATIO} times; if that is expected, run `gunzip` first"
                );
                return Err(LogError::new(codes::RECORD_TOO_LARGE, message));
            }
            self.wide.push(&take(gzip.get_mut()), false, next)?;
        }

        if is_last {
            gzip.try_finish().map_err(damaged)?;
            self.wide.push(gzip.get_ref(), true, next)?;
        }
        Ok(())
    }
}

#[derive(Default)]
struct Wide {
    start: Start,
    decoder: Option<encoding_rs::Decoder>,
}

impl Wide {
    fn push(&mut self, bytes: &[u8], is_last: bool, next: Next<'_>) -> Result {
        let (bytes, is_start) = self.start.pass(bytes, is_last);
        if is_start {
            self.decoder = match *bytes {
                [0xff, 0xfe, ..] | [b'\t'..=b'~', 0, ..] => Some(UTF_16LE.new_decoder()),
                [0xfe, 0xff, ..] | [0, b'\t'..=b'~', ..] => Some(UTF_16BE.new_decoder()),
                _ => None,
            };
        }
        let Some(decoder) = &mut self.decoder else {
            return next(&bytes);
        };
        let mut text = String::with_capacity(bytes.len() * 3 + 16);
        let (_, _, is_malformed) = decoder.decode_to_string(&bytes, &mut text, is_last);
        if is_malformed {
            return Err(LogError::unreadable(
                "the input starts as UTF-16 but is not valid UTF-16; save it again as UTF-8",
            ));
        }
        next(text.as_bytes())
    }
}

/// Decodes UTF-8, reading any invalid bytes as Windows-1252. The result is owned only if there were invalid bytes.
pub(crate) fn repair(bytes: &[u8]) -> Cow<'_, str> {
    str::from_utf8(bytes)
        .map(Cow::Borrowed)
        .unwrap_or_else(|_| {
            let parts = bytes.utf8_chunks().flat_map(|chunk| {
                [
                    chunk.valid().into(),
                    WINDOWS_1252.decode_without_bom_handling(chunk.invalid()).0,
                ]
            });
            Cow::Owned(parts.collect::<String>())
        })
}

pub(crate) fn without_bom(bytes: &[u8]) -> &[u8] {
    bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes)
}

/// Rejects binary input with an error that says how to convert it.
pub(crate) fn refuse_binary(start: &[u8]) -> Result {
    let is_control = |byte: &&u8| matches!(byte, 0..=6 | 14..=25);
    let head = &start[..start.len().min(1_024)];
    let is_binary =
        head.contains(&0) || head.iter().filter(is_control).count() > 2 + head.len() / 50;

    let (name, way_out) = match start {
        [0x28, 0xb5, 0x2f, 0xfd, ..] => ("Zstandard data", "run `zstd -d FILE`"),
        [b'B', b'Z', b'h', _, b'1', b'A', b'Y', ..] => ("bzip2 data", "run `bunzip2 -k FILE`"),
        [b'%', b'P', b'D', b'F', ..] => ("a PDF document", "export the log as CSV or JSON Lines"),
        _ if !is_binary => return Ok(()),
        [b'P', b'A', b'R', b'1', ..] => (
            "Parquet",
            "convert it with `duckdb -c \"COPY (FROM 'FILE.parquet') TO 'log.jsonl'\"`",
        ),
        [b'P', b'K', ..] | [0xd0, 0xcf, ..] => (
            "an Excel workbook or a ZIP archive",
            "save it as CSV (`soffice --convert-to csv FILE`) or run `unzip FILE`",
        ),
        [0xfd, b'7', b'z', ..] => ("xz data", "run `unxz -k FILE`"),
        [0x1f, 0x8b, ..] => ("compressed twice", "run `gunzip -k FILE`"),
        [b'S', b'Q', b'L', b'i', ..] => (
            "an SQLite database",
            "run `sqlite3 -json FILE 'SELECT * FROM name'`",
        ),
        _ if start.get(257..262) == Some(b"ustar") => ("a tar archive", "run `tar -xf FILE`"),
        _ => (
            "binary data",
            "export it as CSV or JSON Lines in UTF-8; `file FILE` identifies it",
        ),
    };

    Err(LogError::new(
        "record.binary",
        format!("the input is {name}; {way_out}"),
    ))
}
