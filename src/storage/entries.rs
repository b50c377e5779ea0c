//! Random access to lines by their sequence numbers.
//!
//! A segment is named after its first line's number, and every line starts with its own, so lines are found by binary
//! search. Nothing else is verified. Callers must know from a replay where the ledger ends and read no further, because
//! later bytes may be incomplete.

use std::io::{self, BufRead as _, BufReader, Read as _, Seek as _, SeekFrom};
use std::path::Path;

use super::backend::{Disk, Storage, StorageFile as _};
use super::layout::Layout;
use super::seals::SegmentHashes;
use crate::chain::line::{LinePosition, MAX_LINE_BYTES};
use crate::values::digest::Digest;

/// Read access to a ledger's files, by line number or from a [`Bookmark`](super::Bookmark). It takes no lock.
#[derive(Debug, Clone)]
pub struct LedgerFiles<S: Storage = Disk> {
    pub(super) storage: S,
    pub(super) layout: Layout,
}

/// One of the files, called segments, in which a ledger's lines are stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SegmentInfo {
    /// The number of its first line.
    pub first_seq: u64,
    /// Its name.
    pub name: String,
    /// Its SHA-256, once it is sealed.
    pub sha256: Option<Digest>,
}

impl LedgerFiles {
    /// Refers to the ledger in `dir`, without opening any file.
    #[must_use]
    pub fn of_dir(dir: &Path) -> Self {
        Self::of_dir_on(Disk, dir)
    }
}

impl<S: Storage> LedgerFiles<S> {
    /// As [`of_dir`](LedgerFiles::of_dir), on the given storage.
    pub(crate) fn of_dir_on(storage: S, dir: &Path) -> Self {
        Self {
            storage,
            layout: Layout::new(dir),
        }
    }

    /// The ledger's directory.
    pub(crate) fn dir(&self) -> &Path {
        &self.layout.dir
    }

    /// The segments, in order.
    ///
    /// # Errors
    /// If they can't be listed.
    pub fn segments(&self) -> io::Result<Vec<SegmentInfo>> {
        let seals = SegmentHashes::read(&self.storage, &self.layout)?.unwrap_or_default();
        let numbers = self.layout.segments(&self.storage)?.into_iter();
        Ok(numbers
            .map(|first_seq| SegmentInfo {
                first_seq,
                name: Layout::segment_name(first_seq),
                sha256: seals.of(first_seq).copied(),
            })
            .collect())
    }

    /// Returns the length of the part of a segment that ends with line `last`.
    ///
    /// # Errors
    /// If it can't be read, or its content does not match its name.
    pub fn bytes_of(&self, segment: &SegmentInfo, last: u64) -> io::Result<u64> {
        let mut file = self.storage.open(&self.layout.segment(segment.first_seq))?;
        place_of::<S>(&mut file, last.saturating_add(1))
    }

    /// Reads up to `most` bytes of a segment, starting at `offset`.
    ///
    /// # Errors
    /// If it can't be read.
    pub fn read_segment(
        &self,
        segment: &SegmentInfo,
        offset: u64,
        most: u64,
    ) -> io::Result<Vec<u8>> {
        let mut file = self.storage.open(&self.layout.segment(segment.first_seq))?;
        file.seek(SeekFrom::Start(offset))?;
        let mut bytes = Vec::new();
        file.take(most).read_to_end(&mut bytes)?;
        Ok(bytes)
    }

    /// Returns the offset of line `seq` from the ledger's first byte, and the line without its line feed. Returns
    /// `None` if there is no such line.
    ///
    /// # Errors
    /// If the segments can't be read.
    pub fn find(&self, seq: u64) -> io::Result<Option<(u64, Vec<u8>)>> {
        let mut before = 0;
        let mut segments = self.layout.segments(&self.storage)?;
        segments.retain(|first_seq| *first_seq <= seq);
        let Some(last) = segments.pop() else {
            return Ok(None);
        };
        for segment in segments {
            before += self.storage.len(&self.layout.segment(segment))?;
        }

        let mut file = self.storage.open(&self.layout.segment(last))?;
        let place = place_of::<S>(&mut file, seq)?;
        file.seek(SeekFrom::Start(place))?;
        let mut line = Vec::new();
        BufReader::new(file.take(LONGEST)).read_until(b'\n', &mut line)?;

        let is_whole = line.pop() == Some(b'\n');
        let position = LinePosition::parse(&line).ok().filter(|_| is_whole);
        let found = position.filter(|found| found.seq == seq);
        Ok(found.map(|_| (before + place, line)))
    }

    /// The lines with the numbers `first` to `last`, which the ledger must have.
    ///
    /// # Errors
    /// If the segments can't be listed.
    pub fn range(&self, first: u64, last: u64) -> io::Result<LineRange<'_, S>> {
        let mut numbers = self.layout.segments(&self.storage)?;
        let from = numbers.iter().rposition(|number| *number <= first);
        Ok(LineRange {
            entries: self,
            segments: numbers.split_off(from.unwrap_or(0)).into_iter(),
            current: None,
            next: first,
            last,
        })
    }
}

/// Lines in order, each without its line feed.
#[derive(Debug)]
pub struct LineRange<'a, S: Storage> {
    entries: &'a LedgerFiles<S>,
    segments: std::vec::IntoIter<u64>,
    current: Option<BufReader<S::File>>,
    next: u64,
    last: u64,
}

impl<S: Storage> LineRange<'_, S> {
    /// Reads the next line, opening the next segment if necessary.
    fn advance(&mut self) -> io::Result<Vec<u8>> {
        loop {
            if self.current.is_none() {
                let segment = self.segments.next().ok_or_else(|| not_there(self.next))?;
                let layout = &self.entries.layout;
                let mut file = self.entries.storage.open(&layout.segment(segment))?;
                let place = place_of::<S>(&mut file, self.next)?;
                file.seek(SeekFrom::Start(place))?;
                self.current = Some(BufReader::new(file));
            }
            let Some(file) = &mut self.current else {
                continue;
            };

            let mut line = Vec::new();
            file.take(LONGEST).read_until(b'\n', &mut line)?;
            if line.is_empty() {
                self.current = None;
                continue;
            }

            let is_whole = line.pop() == Some(b'\n');
            let position = LinePosition::parse(&line).ok().filter(|_| is_whole);
            if position.is_none_or(|found| found.seq != self.next) {
                return Err(not_there(self.next));
            }
            return Ok(line);
        }
    }
}

impl<S: Storage> Iterator for LineRange<'_, S> {
    type Item = io::Result<Vec<u8>>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.next > self.last {
            return None;
        }
        let line = self.advance();
        match &line {
            Ok(_) => self.next += 1,
            Err(_) => self.next = u64::MAX,
        }
        Some(line)
    }
}

/// The maximum length of a line, including its line feed.
const LONGEST: u64 = MAX_LINE_BYTES as u64 + 1;

/// The binary search switches to a linear scan once the range is this short. Most lines are far shorter.
const LINEAR_SEARCH_BYTES: u64 = 64 << 10;

fn not_there(seq: u64) -> io::Error {
    let message = format!("the ledger does not hold line {seq} where it should");
    io::Error::new(io::ErrorKind::InvalidData, message)
}

/// Returns the offset of the first line whose number is at least `seq`, or the end of the last line if there is none.
fn place_of<S: Storage>(file: &mut S::File, seq: u64) -> io::Result<u64> {
    let mut low = 0;
    let mut high = file.file_len()?;
    // Invariant: every line that starts before `low` has a smaller number, and no line that starts at or after `high`
    // does.
    while high - low > LINEAR_SEARCH_BYTES {
        let middle = low + (high - low) / 2;
        match line_after::<S>(file, middle, high)? {
            Some((start, number)) if number < seq => low = start + 1,
            Some((start, _)) => high = start.min(high),
            // No line starts between `middle` and `high`.
            None => high = middle,
        }
    }
    scan::<S>(file, low, seq)
}

/// Returns the offset and number of the first line that starts after `offset` and before `end`.
fn line_after<S: Storage>(
    file: &mut S::File,
    offset: u64,
    end: u64,
) -> io::Result<Option<(u64, u64)>> {
    file.seek(SeekFrom::Start(offset))?;
    let mut reader = BufReader::new(&mut *file).take(LONGEST);
    let skipped = reader.skip_until(b'\n')? as u64;
    let start = offset + skipped;
    if start >= end {
        return Ok(None);
    }

    let mut head = Vec::new();
    reader.set_limit(POSITION_BYTES);
    reader.read_to_end(&mut head)?;
    // A line that is still being written may not parse yet. It sorts after all others.
    let number = LinePosition::parse(&head).map_or(u64::MAX, |found| found.seq);
    Ok(Some((start, number)))
}

/// This many bytes at the start of a line always include its number and its position in its batch.
const POSITION_BYTES: u64 = 128;

/// Searches line by line for the first number that is at least `seq`, starting at or after offset `low`. Unparsable
/// lines are skipped, so that a damaged line does not hide the later ones. Trailing ones don't count towards the end.
fn scan<S: Storage>(file: &mut S::File, low: u64, seq: u64) -> io::Result<u64> {
    let mut at = low;
    // Reading from one byte earlier keeps a line that starts exactly at `low`.
    let from = low.saturating_sub(1);
    file.seek(SeekFrom::Start(from))?;
    let mut reader = BufReader::new(file);
    if low > 0 {
        at = from + reader.skip_until(b'\n')? as u64;
    }

    let mut line = Vec::new();
    let mut end = at;
    loop {
        line.clear();
        let read = (&mut reader).take(LONGEST).read_until(b'\n', &mut line)?;
        let is_whole = line.last() == Some(&b'\n');
        if !is_whole {
            // This is the end of the file, or a line that is still being written.
            return Ok(end);
        }

        let position = LinePosition::parse(&line).ok();
        if position.is_some_and(|found| found.seq >= seq) {
            return Ok(at);
        }
        at += read as u64;
        if position.is_some() {
            end = at;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chain::line::{Head, Line, NewEntry, encode_batch};
    use crate::storage::{EntryStore as _, FileStore, LockTimeout, OpenOptions};

    /// A ledger of `count` lines over several segments, every seventh line a long one.
    fn ledger(dir: &Path, count: u64) -> LedgerFiles {
        let mut head = Head::GENESIS;
        let options = OpenOptions {
            wait: LockTimeout::No,
            segment_bytes: 300_000,
            ..OpenOptions::default()
        };
        let mut ledger = FileStore::create_on(Disk, dir, options).unwrap();

        for number in 1..=count {
            let long = if number % 7 == 0 { 100_000 } else { 10 };
            let content = "x".repeat(long);
            let entry = NewEntry {
                timestamp: "2026-05-04T09:30:00.000000Z".parse().unwrap(),
                operation: "vote_cast".into(),
                data: format!("{{\"content\":\"{content}\"}}"),
            };
            let batch = encode_batch(&head, &[entry]).unwrap();
            ledger.append(&{ head }, &batch).unwrap();
            head = *batch.head();
        }

        LedgerFiles::of_dir(dir)
    }

    fn numbers(entries: &LedgerFiles, first: u64, last: u64) -> Vec<u64> {
        let lines = entries.range(first, last).unwrap();
        lines
            .map(|line| Line::decode(&line.unwrap()).unwrap().seq)
            .collect()
    }

    #[test]
    fn every_range_gives_its_lines() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("ledger");
        let entries = ledger(&path, 40);
        assert!(entries.segments().unwrap().len() > 1);
        for first in 1..=40 {
            for last in [first - 1, first, first + 3, 40] {
                let last = last.min(40);
                let expected: Vec<u64> = (first..=last).collect();
                assert_eq!(numbers(&entries, first, last), expected, "{first} {last}");
            }
        }

        let mut start = 0;
        for seq in 1..=40 {
            let (offset, line) = entries.find(seq).unwrap().unwrap();
            assert_eq!((offset, Line::decode(&line).unwrap().seq), (start, seq));
            start += line.len() as u64 + 1;
        }
        assert_eq!(entries.find(41).unwrap(), None);

        let mut beyond = entries.range(40, 41).unwrap();
        assert!(beyond.next().unwrap().is_ok());
        assert!(beyond.next().unwrap().is_err());
        assert!(beyond.next().is_none());
    }

    #[test]
    fn a_segment_is_read_up_to_the_requested_line_and_no_further() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("ledger");
        let entries = ledger(&path, 40);
        for segment in entries.segments().unwrap() {
            for last in segment.first_seq..=40 {
                let bytes = entries.bytes_of(&segment, last).unwrap();
                let text = entries.read_segment(&segment, 0, bytes).unwrap();
                let lines: Vec<&[u8]> = text.split_inclusive(|byte| *byte == b'\n').collect();
                let end = lines.last().unwrap();
                assert!(end.ends_with(b"\n"), "{last}");
                let found = Line::decode(&end[..end.len() - 1]).unwrap().seq;
                let is_last = found == segment.first_seq + lines.len() as u64 - 1;
                assert!(is_last && found <= last, "{found} {last}");
                // No line is missing either: the result ends with line `last`, or is the whole segment.
                let whole = entries.bytes_of(&segment, 40).unwrap();
                assert!(found == last || bytes == whole, "{found} {last}");
            }
        }
    }
}
