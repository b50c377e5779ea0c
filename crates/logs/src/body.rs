//! Converts a log that fits in memory, such as an HTTP body.

use std::io::Read;
use std::path::Path;
use std::sync::Arc;

use althing::records::{LogOptions, LogReport};
use althing::rules::State;
use althing::{Records, Timestamp};

use crate::check::{refuse, require_subject};
use crate::codes;
use crate::decoder::{Decoder, Notes};
use crate::detect::{Flow, Origin};
use crate::row::Row;
use crate::{CHUNK_BYTES, Format, ImportReport, LogError, Result};

const MAX_BYTES: usize = 16 << 20;

pub(crate) fn append_limited(bytes: &mut Vec<u8>, more: &[u8]) -> Result {
    if bytes.len() + more.len() > MAX_BYTES {
        return Err(LogError::new(
            codes::RECORD_TOO_LARGE,
            "the input expands to more than 16 MiB; split it",
        ));
    }
    bytes.extend_from_slice(more);
    Ok(())
}

/// A log converted to one row per line, for [`althing::Records::append_with`].
#[derive(Debug)]
pub struct Rows {
    lines: Vec<u8>,
    format: Format,
    notes: Notes,
    /// Whether the rows have the right letters.
    letters: Result,
}

impl Rows {
    /// Converts a whole log.
    ///
    /// # Errors
    /// [`LogError`] for binary or malformed input, and beyond 16 MiB of rows.
    pub fn decode(bytes: &[u8], format: Format, options: &Arc<LogOptions>) -> Result<Self> {
        let (mut decoder, mut lines) = (Decoder::new(options, format, Origin::Stream), Vec::new());
        let mut letters = Ok(());
        decoder.push(bytes, Flow::End, &mut |row| {
            if letters.is_ok() {
                letters = row.require_text();
            }
            append_limited(&mut lines, row.bytes).map(|()| lines.push(b'\n'))
        })?;
        Ok(Self {
            lines,
            format: decoder.format(),
            notes: decoder.notes(),
            letters: letters.and_then(|()| decoder.check_named_encoding()),
        })
    }

    /// Converts the first `count` rows of a log, for a preview. `name` is the log's file name, if it has one.
    ///
    /// # Errors
    /// [`LogError`] for unreadable, binary or malformed input.
    pub fn first(
        mut count: usize,
        mut input: impl Read,
        name: Option<&Path>,
        format: Format,
        options: &Arc<LogOptions>,
    ) -> Result<Self> {
        let mut decoder = Decoder::new(options, format, name.map_or(Origin::Stream, Origin::of));
        let (mut lines, mut chunk, mut flow) = (Vec::new(), vec![0; CHUNK_BYTES], Flow::More);
        let mut letters = Ok(());
        while count > 0 && flow == Flow::More {
            let read = input.read(&mut chunk)?;
            flow = if read == 0 { Flow::End } else { Flow::More };
            decoder.push(&chunk[..read], flow, &mut |row| {
                if count > 0 && !row.bytes.is_empty() {
                    if letters.is_ok() {
                        letters = row.require_text();
                    }
                    count -= 1;
                    lines.extend([row.bytes, b"\n"].concat());
                }
                Ok(())
            })?;
        }

        Ok(Self {
            lines,
            format: decoder.format(),
            notes: decoder.notes(),
            letters: letters.and_then(|()| decoder.check_named_encoding()),
        })
    }

    /// Returns whether the log is live output, which is recorded without a [`check`](Self::check).
    #[must_use]
    pub const fn is_live(&self) -> bool {
        self.format.is_live()
    }

    /// Checks that every row could be decoded. Otherwise its bad bytes would be recorded as U+FFFD.
    ///
    /// # Errors
    /// [`LogError`] with the first line that is not valid in the log's encoding, or for UTF-8 that is named otherwise.
    pub fn check_encoding(&self) -> Result {
        self.letters.clone()
    }

    /// Checks that every row would be read correctly.
    ///
    /// # Errors
    /// [`LogError`] for a doubtful time, a conflict, or a named field that no row has.
    pub fn check(&self, options: &LogOptions, state: &State, now: Timestamp) -> Result {
        refuse(&options.inspect(&self.lines, state, now), true)
    }

    /// Checks that the options or the rows name a subject. Live output needs one too.
    ///
    /// # Errors
    /// [`LogError`] if no call has a subject.
    pub fn check_subject(&self, options: &LogOptions, state: &State, now: Timestamp) -> Result {
        require_subject(options, &self.lines, state, now)
    }

    /// Takes the converted rows, leaving this value empty.
    pub fn take_lines(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.lines)
    }

    /// Combines the result of recording the rows with what decoding found.
    #[must_use]
    pub fn report(&self, recorded: &LogReport) -> ImportReport {
        let mut report = ImportReport::default();
        report.add(recorded, self.notes, 0);
        report
    }
}

/// Records the calls in an export of spans, given as one line of JSON.
///
/// Rows are larger than their spans, so they are written in parts. If a part fails, options that
/// [skip duplicates](LogOptions::skip_duplicates) let the sender repeat the whole export.
///
/// # Errors
/// [`LogError`] for a malformed export or a failed write.
pub fn record_export(
    records: &Records,
    json: &[u8],
    options: &Arc<LogOptions>,
) -> Result<LogReport> {
    const PART_BYTES: usize = 4 << 20;
    // Each call repeats the names of its resource and ancestors, so cap the output in case a name is enormous.
    let mut budget = MAX_BYTES + 16 * json.len();

    let mut report = LogReport::default();
    let mut part = Vec::new();
    let mut take_row = |Row { bytes: row, .. }: Row<'_>| -> Result {
        budget = budget.checked_sub(row.len()).ok_or_else(|| {
            LogError::new(
                codes::RECORD_TOO_LARGE,
                "the spans share an enormous name of a service, agent or user; shorten it",
            )
        })?;
        part.extend_from_slice(row);
        part.push(b'\n');
        if part.len() >= PART_BYTES {
            report.add(records.append_with(Arc::clone(options), std::mem::take(&mut part))?);
        }
        Ok(())
    };

    let mut decoder = Decoder::new(options, Format::JsonLines, Origin::Stream);
    // An export is UTF-8 even if the mapping names another encoding, and a byte order mark says so.
    decoder.push("\u{feff}".as_bytes(), Flow::More, &mut take_row)?;
    for chunk in json.chunks(CHUNK_BYTES) {
        decoder.push(chunk, Flow::More, &mut take_row)?;
    }
    decoder.push(&[], Flow::End, &mut take_row)?;
    if !part.trim_ascii().is_empty() {
        report.add(records.append_with(Arc::clone(options), part)?);
    }
    Ok(report)
}
