//! A small spreadsheet, read into memory.

use crate::body::append_limited;
use crate::codes;
use crate::csv::{CsvReader, Dialect};
use crate::text::{Text, refuse_binary, repair, without_bom};
use crate::{LogError, Result};

const MAX_CELLS: usize = 1_000_000;

/// A CSV or TSV file with a header row, in any delimiter and encoding that spreadsheets use.
#[derive(Debug, Clone)]
pub struct Table {
    columns: Vec<String>,
    rows: Vec<(u64, Vec<String>)>,
}

impl Table {
    /// Reads a table, skipping title rows and empty rows.
    ///
    /// # Errors
    /// [`LogError`] for binary or malformed input, and beyond 16 MiB or a million cells.
    pub fn read(bytes: &[u8]) -> Result<Self> {
        let mut text = Vec::new();
        Text::default().push(bytes, true, &mut |more| append_limited(&mut text, more))?;
        refuse_binary(&text)?;
        text.push(b'\n');
        let text = without_bom(&text);

        let dialect = Dialect::guess(text, &|_| false);
        let dialect = dialect.ok_or_else(|| {
            LogError::new(
                codes::RECORD_CSV,
                "the table has no header; add a row of column names",
            )
        })?;

        let (mut rows, width) = (Vec::new(), dialect.header.len());
        CsvReader::new(&dialect).push(text, true, &|_| false, &mut |line, cells| {
            let mut cells: Vec<_> = cells
                .iter()
                .map(|cell| repair(cell).trim().to_owned())
                .collect();
            cells.resize(width, String::new());
            rows.push((line, cells));
            if rows.len() * width > MAX_CELLS {
                return Err(LogError::new(
                    codes::RECORD_TOO_LARGE,
                    "the table has more than a million cells; split it",
                ));
            }
            Ok(())
        })?;

        Ok(Self {
            columns: dialect.header,
            rows,
        })
    }

    /// Returns the column names.
    #[must_use]
    pub fn columns(&self) -> &[String] {
        &self.columns
    }

    /// Returns the index of a column, ignoring case, spaces and punctuation.
    #[must_use]
    pub fn column(&self, name: &str) -> Option<usize> {
        let fold = |name: &str| {
            name.to_lowercase()
                .replace(|letter: char| !letter.is_alphanumeric(), "")
        };
        self.columns
            .iter()
            .position(|column| fold(column) == fold(name))
    }

    /// Returns each row with the number of its last line. Every row has a cell for each column.
    pub fn rows(&self) -> impl Iterator<Item = (u64, &[String])> {
        self.rows
            .iter()
            .map(|(line, cells)| (*line, cells.as_slice()))
    }
}
