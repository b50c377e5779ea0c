//! Checks that a ledger contains a known prefix, by comparing one line.

use std::fmt;
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::path::Path;

use memchr::memrchr;

use super::backend::Storage;
use super::layout::Layout;
use super::open::SegmentFile;
use crate::chain::line::{Head, Line, MAX_LINE_BYTES};
use crate::chain::place::{CheckedPrefix, FilePosition};

/// How a ledger differs from a prefix that it should contain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PrefixMismatch {
    /// It ends before the prefix does.
    Shorter,
    /// It has a different line at the end of the prefix.
    Other,
}

impl fmt::Display for PrefixMismatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Shorter => "the ledger ends before it",
            Self::Other => "the ledger has something else in that place",
        })
    }
}

/// Returns how the ledger differs from `prefix`, or `None` if it contains it. Only the prefix's last line is read,
/// because that line's hash covers all earlier ones.
pub(super) fn compare<S: Storage>(
    storage: &S,
    layout: &Layout,
    prefix: &CheckedPrefix,
) -> io::Result<Option<PrefixMismatch>> {
    let FilePosition {
        segment,
        before,
        end,
        line,
    } = prefix.place;

    let numbers = layout.segments(storage)?;
    if !numbers.contains(&segment) {
        return Ok(Some(PrefixMismatch::Shorter));
    }

    let mut found_before: u64 = 0;
    for number in numbers.into_iter().filter(|number| *number < segment) {
        found_before = found_before.saturating_add(storage.len(&layout.segment(number))?);
    }
    let path = layout.segment(segment);
    if storage.len(&path)? < end {
        return Ok(Some(PrefixMismatch::Shorter));
    }

    let longest = MAX_LINE_BYTES as u64 + 1;
    let start = end.checked_sub(line).filter(|_| line <= longest);
    let Some(start) = start.filter(|_| found_before == before) else {
        return Ok(Some(PrefixMismatch::Other));
    };

    let mut file = storage.open(&path)?;
    file.seek(SeekFrom::Start(start))?;
    let mut bytes = Vec::new();
    file.take(line).read_to_end(&mut bytes)?;
    Ok((!is_last_line(&bytes, prefix)).then_some(PrefixMismatch::Other))
}

/// Returns whether `bytes` are the last line of `prefix` with its line feed.
fn is_last_line(bytes: &[u8], prefix: &CheckedPrefix) -> bool {
    let line = bytes.strip_suffix(b"\n").map(Line::decode);
    let Some(Ok(line)) = line else {
        return false;
    };
    line.hash_matches()
        && line.seq == prefix.tip.head.seq
        && line.entry_hash == prefix.tip.head.hash
        && Some(line.timestamp) == prefix.tip.timestamp
        && line.batch.is_last()
}

/// Returns whether the line that ends at offset `bytes` of a segment has a hash other than that of `head`. A missing or
/// shorter segment gives `false`, and is left to other checks.
pub(super) fn last_line_differs<S: Storage>(
    storage: &S,
    path: &Path,
    bytes: u64,
    head: &Head,
) -> io::Result<bool> {
    let expected = format!("{}\"}}\n", head.hash);
    let start = bytes.checked_sub(expected.len() as u64);
    let is_there = storage.len(path).is_ok_and(|found| found >= bytes);
    let Some(start) = start.filter(|_| is_there) else {
        return Ok(false);
    };
    let mut file = storage.open(path)?;
    file.seek(SeekFrom::Start(start))?;
    let mut found = Vec::new();
    file.take(expected.len() as u64).read_to_end(&mut found)?;
    Ok(found != expected.as_bytes())
}

/// Returns the position of the last line in these segments; `None` if they are all empty.
pub(super) fn place_of_last_line<'a, S: Storage>(
    storage: &S,
    segments: impl IntoIterator<Item = &'a SegmentFile>,
) -> io::Result<Option<FilePosition>> {
    let mut before = 0;
    let mut found = None;
    // The last segment may have been started without having a line yet.
    for segment in segments.into_iter().filter(|segment| segment.bytes > 0) {
        before += found
            .replace(segment)
            .map_or(0, |last: &SegmentFile| last.bytes);
    }
    let Some(last) = found else {
        return Ok(None);
    };

    let read = last.bytes.min(MAX_LINE_BYTES as u64 + 2);
    let mut file = storage.open(&last.path)?;
    file.seek(SeekFrom::Start(last.bytes - read))?;
    let mut bytes = Vec::new();
    file.take(read).read_to_end(&mut bytes)?;

    let line = bytes
        .strip_suffix(b"\n")
        .ok_or(io::ErrorKind::InvalidData)?;
    let start = memrchr(b'\n', line).map_or(0, |at| at + 1);
    Ok(Some(FilePosition {
        segment: last.first_seq,
        before,
        end: last.bytes,
        line: (bytes.len() - start) as u64,
    }))
}
