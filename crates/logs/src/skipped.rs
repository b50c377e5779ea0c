//! Rows that can't be read. They cause a warning and are counted in the records, so that the gap stays on record.

use althing::records::{EventKind, RecordEvent};

use crate::decoder::Notes;
use crate::{Importer, LogError, Result};

impl Importer {
    /// Warns of a stream's skipped rows, and counts them.
    pub(crate) fn count_skipped(&self, notes: Notes) -> Result {
        self.warn_of_skipped(notes);
        self.record_skipped(notes.unreadable)
    }

    /// As [`count_skipped`](Self::count_skipped), for the file with the position `source`. Each run reads a file from its
    /// start, so only the rows beyond those of earlier runs are counted.
    pub(crate) fn count_skipped_in(&self, source: &str, notes: Notes) -> Result {
        if notes.unreadable == 0 {
            return Ok(());
        }
        self.warn_of_skipped(notes);

        let positions = self.records.positions()?;
        let name = format!("skipped {source}");
        let counted = positions.get(&name)?.and_then(|text| text.parse().ok());
        let new = notes.unreadable.saturating_sub(counted.unwrap_or(0));
        if new > 0
            && let Some(lock) = positions.lock(&name)?
        {
            // Record the rows before saving the count, so that a crash in between counts them twice instead of losing
            // them.
            self.record_skipped(new)?;
            lock.set(notes.unreadable.to_string())?;
        }
        Ok(())
    }

    fn record_skipped(&self, rows: u64) -> Result {
        if rows > 0 {
            let event = RecordEvent::new(EventKind::RowsSkipped, self.ledger.now());
            self.records.append_events(vec![event.with_count(rows)])?;
        }
        Ok(())
    }

    fn warn_of_skipped(&self, notes: Notes) {
        if notes.unreadable > 0 {
            let count = notes.unreadable;
            (self.warn)(&format!("rows skipped so far: {count}; {}", cause(notes)));
        }
    }
}

/// The error for a table with no readable row. Without a first row, there is no position to count skipped rows under.
pub(crate) fn no_row_fits(notes: Notes) -> LogError {
    let message = format!("no row of the table can be read; {}", cause(notes));
    LogError::new("record.columns", message)
}

/// Says why the last row was skipped.
fn cause(notes: Notes) -> String {
    match notes.unreadable_row {
        _ if notes.is_mixed => {
            "the log is UTF-16, but has lines in UTF-8; import those from a file of their own"
                .to_owned()
        }
        Some(row) if row.is_too_wide => format!(
            "line {} has more cells than the header has columns. If the log has gained a column, have it start a new \
             file, and import the wider rows from a file with the new header; otherwise quote cells that contain the delimiter",
            row.line
        ),
        Some(row) => format!(
            "line {} is a note or a total, has an unclosed quote, or is too large",
            row.line
        ),
        None => {
            "they are longer than 64 MiB, have too many values or hold a broken export of spans"
                .to_owned()
        }
    }
}
