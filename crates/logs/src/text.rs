//! From bytes to text: gzip, then one decoder for UTF-8, or for the encoding that a byte order mark or the user names.
//!
//! A byte that can't be decoded does not end the input here. A followed log must go on, and a container runtime may
//! split a line within a character. Such a byte travels through the parsers as a stand-in character, and is
//! [restored](restore_bad_bytes) in the finished row, whose reader decides whether to refuse it.

use std::borrow::Cow;
use std::io::Write as _;
use std::mem::take;

use encoding_rs::{Decoder, DecoderResult, Encoding, UTF_8};
use flate2::write::MultiGzDecoder;

use crate::codes;
use crate::mixed::Utf8Lines;
use crate::{LogError, Result};

/// Beyond this size, gzip input may expand by at most `MAX_RATIO`.
const FREE_BYTES: u64 = 16 << 20;
const MAX_RATIO: u64 = 200;

/// The stand-in for the byte `b` is the private-use character `STAND_INS + b`.
const STAND_INS: u32 = 0x10_fe00;

/// A decoder reports a bad byte at most this many bytes after it has read it.
const LOOKBACK_BYTES: usize = 8;

type Next<'a> = &'a mut dyn FnMut(&[u8], Found) -> Result;

/// What decoding has found so far.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Found {
    pub(crate) encoding: &'static Encoding,
    /// The first byte that could not be decoded.
    pub(crate) bad_byte: Option<BadByte>,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct BadByte {
    line: usize,
    encoding: &'static Encoding,
}

impl BadByte {
    pub(crate) fn in_log(self) -> LogError {
        self.refusal(
            "save the log as UTF-8 (\"CSV UTF-8\" in Excel), or name its encoding, such as --encoding windows-1252 \
             in Western Europe or windows-1250 in Central Europe, and check the letters with --dry-run. If only a few bytes are damaged, --lenient replaces them",
        )
    }

    pub(crate) fn refusal(self, way_out: &str) -> LogError {
        let message = format!(
            "line {} is not valid {}; {way_out}",
            self.line,
            self.encoding.name()
        );
        LogError::new(codes::RECORD_ENCODING, message)
    }
}

/// Decompresses and decodes input into UTF-8.
pub(crate) struct Text {
    /// The input so far, until it is long enough to tell whether it is gzip.
    start: Option<Vec<u8>>,
    gzip: Option<MultiGzDecoder<Vec<u8>>>,
    compressed: u64,
    expanded: u64,
    letters: Letters,
}

impl Text {
    pub(crate) fn new(encoding: &'static Encoding) -> Self {
        Self {
            start: Some(Vec::new()),
            gzip: None,
            compressed: 0,
            expanded: 0,
            letters: Letters {
                decoder: encoding.new_decoder(),
                buffer: Vec::new(),
                recent: Vec::new(),
                line: 1,
                bad_byte: None,
                as_utf8: (encoding != UTF_8).then(Utf8Check::default),
                is_at_start: true,
                utf8_lines: None,
            },
        }
    }

    /// Refuses input that is all UTF-8 although a code page is named for it. Most code pages decode any bytes, so
    /// nothing else would notice, and an erasure would then miss the garbled names.
    pub(crate) fn check_named_encoding(&self) -> Result {
        let encoding = self.letters.decoder.encoding();
        let letter = (self.letters.as_utf8.as_ref()).and_then(Utf8Check::first_letter);
        let Some(letter) = letter.filter(|_| encoding != UTF_8).map(String::from) else {
            return Ok(());
        };
        // Two capitals of a code page can be valid UTF-8 by chance, so the user has to choose.
        let (named, _) = encoding.decode_without_bom_handling(letter.as_bytes());
        let message = format!(
            "the log is valid UTF-8, with {letter:?} where {} has {named:?}. If {letter:?} is right, name the \
             encoding utf-8; if {named:?} is, pass --lenient",
            encoding.name()
        );
        Err(LogError::new(codes::RECORD_ENCODING, message))
    }

    /// The number of lines of UTF-8 that were left out of a log of UTF-16.
    pub(crate) fn utf8_lines(&self) -> u64 {
        self.letters.utf8_lines.as_ref().map_or(0, |it| it.count)
    }

    /// Returns whether the input is neither gzip nor UTF-16, so that its lines are the lines of the decoded text.
    pub(crate) fn is_plain(&self) -> bool {
        self.gzip.is_none() && self.letters.decoder.encoding().is_ascii_compatible()
    }

    pub(crate) fn push(&mut self, bytes: &[u8], is_last: bool, next: Next<'_>) -> Result {
        if let Some(mut start) = self.start.take() {
            start.extend_from_slice(bytes);
            if start.len() < 2 && !is_last {
                self.start = Some(start);
                return Ok(());
            }
            if start.starts_with(b"\x1f\x8b") {
                self.gzip = Some(MultiGzDecoder::new(Vec::new()));
            }
            return self.push(&start, is_last, next);
        }
        let Some(gzip) = &mut self.gzip else {
            return self.letters.push(bytes, is_last, next);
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
            self.letters.push(&take(gzip.get_mut()), false, next)?;
        }

        if is_last {
            gzip.try_finish().map_err(damaged)?;
            self.letters.push(gzip.get_ref(), true, next)?;
        }
        Ok(())
    }
}

struct Letters {
    decoder: Decoder,
    buffer: Vec<u8>,
    /// The last bytes that the decoder has read, because a bad sequence can start in an earlier chunk.
    recent: Vec<u8>,
    /// The line at which the next chunk starts.
    line: usize,
    bad_byte: Option<BadByte>,
    /// Present while input in another named encoding is also valid UTF-8.
    as_utf8: Option<Utf8Check>,
    is_at_start: bool,
    utf8_lines: Option<Utf8Lines>,
}

#[derive(Default)]
struct Utf8Check {
    /// The start of a character that the next chunk has to complete.
    rest: Vec<u8>,
    first_non_ascii: Option<char>,
}

impl Utf8Check {
    fn then(mut self, input: &[u8]) -> Option<Self> {
        self.rest.extend_from_slice(input);
        let text = match str::from_utf8(&self.rest) {
            Ok(text) => text,
            Err(cut) if cut.error_len().is_none() => self.rest.utf8_chunks().next()?.valid(),
            Err(_) => return None,
        };
        let find = || text.chars().find(|letter| !letter.is_ascii());
        self.first_non_ascii = self.first_non_ascii.or_else(find);
        self.rest.drain(..text.len());
        Some(self)
    }

    /// The first character beyond ASCII, if the input ends with a whole character.
    fn first_letter(&self) -> Option<char> {
        self.first_non_ascii.filter(|_| self.rest.is_empty())
    }
}

impl Letters {
    fn push(&mut self, input: &[u8], is_last: bool, next: Next<'_>) -> Result {
        self.as_utf8 = self.as_utf8.take().and_then(|check| check.then(input));
        if !input.is_empty() && take(&mut self.is_at_start) {
            let marked = Encoding::for_bom(input).map(|(encoding, _)| encoding);
            self.utf8_lines = Utf8Lines::among(marked.unwrap_or(self.decoder.encoding()));
        }
        let kept = (self.utf8_lines.as_mut()).map(|lines| lines.take_out(input, is_last));
        let input = kept.as_deref().unwrap_or(input);

        // Valid UTF-8 needs no copy, unless the decoder holds the start of a character or of a byte order mark.
        let is_between_letters = self.decoder.latin1_byte_compatible_up_to(&[]).is_some();
        let text = if self.decoder.encoding() == UTF_8
            && is_between_letters
            && str::from_utf8(input).is_ok()
        {
            self.line += memchr::memchr_iter(b'\n', input).count();
            input
        } else {
            let length = self.decode(input, is_last);
            &self.buffer[..length]
        };
        let found = Found {
            encoding: self.decoder.encoding(),
            bad_byte: self.bad_byte,
        };
        next(text, found)
    }

    /// Decodes into the buffer, and returns the length of the text.
    fn decode(&mut self, mut input: &[u8], is_last: bool) -> usize {
        let mut length = 0;
        loop {
            let room = length + input.len() + 8 * LOOKBACK_BYTES;
            self.buffer.resize(room.max(self.buffer.len()), 0);
            let free = &mut self.buffer[length..];
            let (result, read, written) = self
                .decoder
                .decode_to_utf8_without_replacement(input, free, is_last);
            self.line += memchr::memchr_iter(b'\n', &free[..written]).count();
            length += written;

            self.recent
                .drain(..self.recent.len().saturating_sub(LOOKBACK_BYTES));
            self.recent
                .extend_from_slice(&input[read.saturating_sub(LOOKBACK_BYTES)..read]);
            input = &input[read..];

            match result {
                DecoderResult::InputEmpty => return length,
                DecoderResult::OutputFull => {}
                DecoderResult::Malformed(count, after) => {
                    self.bad_byte.get_or_insert(BadByte {
                        line: self.line,
                        encoding: self.decoder.encoding(),
                    });
                    let end = self.recent.len().saturating_sub(after.into());
                    let bad = &self.recent[end.saturating_sub(count.into())..end];
                    let stand_ins = String::from_iter(bad.iter().copied().map(stand_in));
                    let filled = length + stand_ins.len();
                    self.buffer.resize(filled.max(self.buffer.len()), 0);
                    self.buffer[length..filled].copy_from_slice(stand_ins.as_bytes());
                    length = filled;
                }
            }
        }
    }
}

fn stand_in(byte: u8) -> char {
    // Half of a bad UTF-16 unit may be ASCII, and must not come back as a quote or a line break.
    let byte = if byte.is_ascii() { 0xff } else { byte };
    char::from_u32(STAND_INS + u32::from(byte)).unwrap_or(char::REPLACEMENT_CHARACTER)
}

/// Puts back the bytes that could not be decoded.
pub(crate) fn restore_bad_bytes(text: &[u8]) -> Cow<'_, [u8]> {
    if text.is_ascii() {
        return Cow::Borrowed(text);
    }
    let mut bytes = Vec::with_capacity(text.len());
    for letter in String::from_utf8_lossy(text).chars() {
        match u32::from(letter).checked_sub(STAND_INS).map(u8::try_from) {
            Some(Ok(byte @ 0x80..)) => bytes.push(byte),
            _ => bytes.extend_from_slice(letter.encode_utf8(&mut [0; 4]).as_bytes()),
        }
    }
    Cow::Owned(bytes)
}

/// Trims white space, including the no-break space of a code page, on which a saved position must not depend.
pub(crate) fn trim(text: &str) -> &str {
    text.trim_matches(|letter: char| letter.is_whitespace() || letter == stand_in(0xa0))
}

/// Views a part of the decoded text as a string. The parsers split it only at ASCII, so this does not fail.
pub(crate) fn as_str(text: &[u8]) -> Result<&str> {
    str::from_utf8(text).map_err(LogError::unreadable)
}

/// Drops the byte order mark that `cat a.csv b.csv` leaves in the middle of the text.
pub(crate) fn without_joined_mark(line: &[u8]) -> &[u8] {
    line.strip_prefix("\u{feff}".as_bytes()).unwrap_or(line)
}

/// Rejects UTF-16 without a byte order mark. Its zero bytes are valid UTF-8, so the decoder lets it through.
pub(crate) fn refuse_unmarked(start: &[u8]) -> Result {
    if !matches!(start, [b'\t'..=b'~', 0, ..] | [0, b'\t'..=b'~', ..]) {
        return Ok(());
    }
    Err(LogError::new(
        codes::RECORD_ENCODING,
        "line 1 has a zero byte, as in UTF-16 without a byte order mark; save the file as UTF-8 (\"CSV UTF-8\" in \
         Excel), or name a log's encoding, as in --encoding utf-16le",
    ))
}

/// Rejects binary input with an error that says how to convert it.
pub(crate) fn refuse_binary(text: &[u8]) -> Result {
    refuse_unmarked(text)?;
    let start = &*restore_bad_bytes(&text[..text.len().min(4_096)]);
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
