//! Which records a log's files hold, judged by their names and their last lines.

use std::io::{self, ErrorKind};
use std::path::Path;

use super::book::records_dir;
use super::disk::failed;
use crate::chain::line::{LinePosition, MAX_LINE_BYTES};
use crate::records::RecordsError;
use crate::storage::{LedgerFiles, SegmentInfo, files};

/// How much of a file's end is read: first enough for an ordinary record, then for the longest and an unfinished one.
const TAILS: [u64; 2] = [8 << 10, 2 * MAX_LINE_BYTES as u64 + 3];

#[derive(Default)]
pub(crate) struct Extent {
    /// The number of records before the first file.
    pub(crate) before: u64,
    /// The number of the last record.
    pub(crate) last: u64,
    /// The number of records that are absent between files.
    pub(crate) gaps: u64,
}

impl Extent {
    pub(crate) fn of(ledger: &Path) -> Result<Self, RecordsError> {
        let dir = files::resolve(&records_dir(ledger));
        let segments = match LedgerFiles::of_dir(&dir).segments() {
            Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
            segments => segments.map_err(failed(&dir))?,
        };
        let Some(first) = segments.first() else {
            return Ok(Self::default());
        };

        let before = first.first_seq.saturating_sub(1);
        let mut last = before;
        let mut gaps = 0;
        for segment in &segments {
            let previous = segment.first_seq.saturating_sub(1);
            gaps += previous.saturating_sub(last);
            let found = last_record(&dir, segment).map_err(failed(&dir))?;
            last = found.unwrap_or(previous).max(previous);
        }
        Ok(Self { before, last, gaps })
    }
}

/// Returns the number of a log's last record, for which it reads only the last file.
pub(crate) fn last_number(ledger: &Path) -> io::Result<u64> {
    let dir = files::resolve(&records_dir(ledger));
    let Some(segment) = LedgerFiles::of_dir(&dir).segments()?.pop() else {
        return Ok(0);
    };
    let previous = segment.first_seq.saturating_sub(1);
    Ok(last_record(&dir, &segment)?.unwrap_or(previous))
}

/// Returns the number of the record that ends the last complete write in a file.
fn last_record(dir: &Path, segment: &SegmentInfo) -> io::Result<Option<u64>> {
    let length = files::len(&dir.join("ledger").join(&segment.name))?;
    for tail in TAILS {
        let offset = length.saturating_sub(tail);
        let bytes = LedgerFiles::of_dir(dir).read_segment(segment, offset, tail)?;

        // What follows the last line feed is unfinished, and the first piece may be only the end of a line.
        let mut lines = bytes.rsplit(|byte| *byte == b'\n').skip(1);
        if let Some(line) = lines.next()
            && (offset == 0 || lines.next().is_some())
            && let Ok(position) = LinePosition::parse(line)
        {
            return Ok(Some(match position.batch.is_last() {
                true => position.seq,
                false => position.batch_start() - 1,
            }));
        }
    }
    Ok(None)
}
