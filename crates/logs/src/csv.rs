//! Delimited text as spreadsheets save it.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use csv_core::{ReadRecordResult, Reader, ReaderBuilder};

use crate::codes;
use crate::decoder::Tolerance;
use crate::text::{trim, without_joined_mark};
use crate::{LogError, Result};

/// The number of rows that are examined to find the delimiter and the header.
const SAMPLE_ROWS: usize = 50;
pub(crate) const MAX_SAMPLE_BYTES: usize = 1 << 20;
const MAX_COLUMNS: usize = 16_384;

type Cells<'a> = &'a mut dyn FnMut(u64, &[&[u8]]) -> Result;

/// Splits text into rows of trimmed cells, and skips empty rows.
struct Splitter {
    reader: Reader,
    bytes: Vec<u8>,
    ends: Vec<usize>,
    /// How much of `bytes` and `ends` the current row uses.
    used: (usize, usize),
    tolerance: Tolerance,
    /// The current row is oversized, and is only read to find its end.
    is_skipping: bool,
    skipped: Vec<SkippedRow>,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct SkippedRow {
    pub(crate) line: u64,
    /// Whether the row has more cells than the header has columns.
    pub(crate) is_too_wide: bool,
}

impl Splitter {
    fn new(delimiter: u8) -> Self {
        Self {
            reader: ReaderBuilder::new().delimiter(delimiter).build(),
            bytes: vec![0; 1_024],
            ends: vec![0; 32],
            used: (0, 0),
            tolerance: Tolerance::Strict,
            is_skipping: false,
            skipped: Vec::new(),
        }
    }

    /// Skips an unreadable row if the tolerance allows that, and otherwise returns the error.
    fn skip(&mut self, line: u64, error: LogError) -> Result {
        if !self.tolerance.skips(&error) {
            return Err(error);
        }
        self.skipped.push(SkippedRow {
            line,
            is_too_wide: false,
        });
        Ok(())
    }

    fn push(&mut self, mut input: &[u8], row: Cells<'_>) -> Result {
        while !input.is_empty() {
            let (result, read, bytes, ends) = self.reader.read_record(
                input,
                &mut self.bytes[self.used.0..],
                &mut self.ends[self.used.1..],
            );
            let line = self.reader.line() - u64::from(input[..read].ends_with(b"\n"));
            (input, self.used) = (&input[read..], (self.used.0 + bytes, self.used.1 + ends));

            match result {
                _ if self.is_skipping => {
                    (self.used, self.is_skipping) = ((0, 0), result != ReadRecordResult::Record);
                }
                ReadRecordResult::OutputFull => {
                    match LogError::check_row_length(self.bytes.len() + 1) {
                        Ok(()) => self.bytes.resize(self.bytes.len() * 2, 0),
                        Err(error) => {
                            self.skip(line, error)?;
                            (self.used, self.is_skipping) = ((0, 0), true);
                        }
                    }
                }
                ReadRecordResult::OutputEndsFull if self.ends.len() > MAX_COLUMNS => {
                    self.skip(line, malformed(line, "there are too many columns"))?;
                    (self.used, self.is_skipping) = ((0, 0), true);
                }
                ReadRecordResult::OutputEndsFull => self.ends.resize(self.ends.len() * 2, 0),
                ReadRecordResult::Record => {
                    let (mut start, ends) = (0, &self.ends[..std::mem::take(&mut self.used).1]);
                    let cells: Vec<_> = ends
                        .iter()
                        .map(|end| {
                            self.bytes[std::mem::replace(&mut start, *end)..*end].trim_ascii()
                        })
                        .collect();
                    if cells.iter().any(|cell| !cell.is_empty()) {
                        match row(line, &cells) {
                            Err(error) if error.code() == codes::RECORD_CSV => {
                                self.skip(line, error)?
                            }
                            written => written?,
                        }
                    }
                }
                ReadRecordResult::InputEmpty | ReadRecordResult::End => {}
            }
        }
        Ok(())
    }
}

fn malformed(line: u64, problem: &str) -> LogError {
    LogError::new(
        codes::RECORD_CSV,
        format!("line {line} of the table: {problem}"),
    )
}

/// The delimiter and the header that fit a sample best.
pub(crate) struct Dialect {
    pub(crate) delimiter: u8,
    /// The number of non-empty rows above the header.
    pub(crate) titles: usize,
    pub(crate) header: Vec<String>,
    /// The number of column names that the importer recognizes.
    pub(crate) known: usize,
    /// The rows below the header look like a table's rather than like prose with commas.
    pub(crate) is_regular: bool,
    /// The header consists of names, rather than of values.
    is_named: bool,
    /// Most rows have more than one cell.
    is_split: bool,
    fitting_rows: usize,
}

/// Guesses the delimiter of a table in which the caller finds the header. The text must end with a line break.
pub(crate) fn delimiter_of(text: &[u8]) -> u8 {
    let sample = &text[..text.len().min(MAX_SAMPLE_BYTES)];
    let best = Dialect::best(sample, &|_| false, |dialect| dialect.is_split);
    best.map_or(b',', |dialect| dialect.delimiter)
}

impl Dialect {
    /// Guesses the dialect of a sample, which must end with a line break.
    pub(crate) fn guess(sample: &[u8], is_known: &dyn Fn(&str) -> bool) -> Option<Self> {
        Self::best(sample, is_known, |dialect| dialect.is_named)
    }

    fn best(
        sample: &[u8],
        is_known: &dyn Fn(&str) -> bool,
        is_usable: fn(&Self) -> bool,
    ) -> Option<Self> {
        let delimiters = b"|,;\t"
            .iter()
            .filter(|delimiter| **delimiter == b',' || sample.contains(delimiter));
        let dialects = delimiters.filter_map(|delimiter| Self::with(*delimiter, sample, is_known));
        dialects.filter(is_usable).max_by_key(|dialect| {
            (
                dialect.known,
                dialect.header.len() > 1,
                dialect.fitting_rows,
                dialect.header.len(),
            )
        })
    }

    fn with(delimiter: u8, sample: &[u8], is_known: &dyn Fn(&str) -> bool) -> Option<Self> {
        let mut rows: Vec<Vec<String>> = Vec::new();
        let mut collect = |_, cells: &[&[u8]]| {
            if rows.len() < SAMPLE_ROWS {
                rows.push(
                    cells
                        .iter()
                        .map(|cell| {
                            trim(String::from_utf8_lossy(cell).trim_start_matches('#')).to_owned()
                        })
                        .collect(),
                );
            }
            Ok(())
        };
        Splitter::new(delimiter).push(sample, &mut collect).ok()?;

        let filled = |row: &[String]| row.iter().filter(|cell| !cell.is_empty()).count();
        let count_known = |row: &[String]| {
            row.iter()
                .filter(|cell| !cell.is_empty() && is_known(cell))
                .count()
        };

        // A title row fills few cells. The first wider row must be the header, or a row of data would be lost.
        let widest = rows.iter().map(|row| filled(row)).max()?;
        let first_wide = rows
            .iter()
            .position(|row| filled(row) == widest || filled(row) > (widest / 2).max(2))?;
        let candidates = rows[..=first_wide]
            .iter()
            .enumerate()
            .filter(|(index, row)| *index == first_wide || count_known(row) > 0);
        let (titles, header) = candidates
            .max_by_key(|(index, row)| (count_known(row), filled(row), Reverse(*index)))?;

        let (known, data) = (count_known(header), &rows[titles + 1..]);
        let is_number = |cell: &String| cell.starts_with(|first: char| first.is_ascii_digit());
        let is_label = |cell: &String| !is_number(cell) && !cell.contains(['{', '"', '=']);

        let fitting_rows = data.iter().filter(|row| row.len() == header.len()).count();
        let is_spaced = sample
            .split(|byte| *byte == delimiter)
            .nth(1)
            .is_some_and(|rest| rest.starts_with(b" "));
        // A log that has gained a column is still a table, although most of its rows may not fit the header.
        let has_grown = known > 0
            && !is_spaced
            && !data.is_empty()
            && data.iter().all(|row| row.len() >= header.len());
        let is_regular = header.len() > 1
            && (fitting_rows * 2 > data.len() || has_grown)
            && (known > 0 && !is_spaced
                || (known > 0 || !is_spaced) && data.iter().flatten().any(is_number));

        Some(Self {
            delimiter,
            titles,
            header: header.clone(),
            known,
            is_regular,
            is_named: known > 1 || header.iter().all(is_label),
            is_split: rows.iter().filter(|row| row.len() > 1).count() * 2 > rows.len(),
            fitting_rows,
        })
    }
}

/// Reads the rows below the header.
pub(crate) struct CsvReader {
    splitter: Splitter,
    header: Vec<String>,
    /// The names in the header, to recognize another one further down.
    names: BTreeSet<Vec<u8>>,
    to_skip: usize,
    /// The lines among the skipped rows that have more cells than the header.
    too_wide: BTreeSet<u64>,
}

impl CsvReader {
    pub(crate) fn new(dialect: &Dialect) -> Self {
        Self {
            splitter: Splitter::new(dialect.delimiter),
            header: dialect.header.clone(),
            names: dialect
                .header
                .iter()
                .filter(|name| !name.is_empty())
                .map(|name| name.clone().into_bytes())
                .collect(),
            to_skip: dialect.titles + 1,
            too_wide: BTreeSet::new(),
        }
    }

    pub(crate) const fn tolerating(mut self, tolerance: Tolerance) -> Self {
        self.splitter.tolerance = tolerance;
        self
    }

    /// Returns the rows that were skipped since the last call, in order.
    pub(crate) fn take_skipped(&mut self) -> Vec<SkippedRow> {
        let mut skipped = std::mem::take(&mut self.splitter.skipped);
        for row in &mut skipped {
            row.is_too_wide = self.too_wide.remove(&row.line);
        }
        skipped
    }

    pub(crate) fn push(
        &mut self,
        input: &[u8],
        is_last: bool,
        is_known: &dyn Fn(&str) -> bool,
        row: Cells<'_>,
    ) -> Result {
        let mut check = |line, cells: &[&[u8]]| {
            if self.to_skip > 0 {
                self.to_skip -= 1;
                return Ok(());
            }

            let filled = || {
                cells
                    .iter()
                    .map(|cell| without_joined_mark(cell))
                    .filter(|cell| !cell.is_empty())
            };
            let is_name = |cell: &&[u8]| {
                self.names.contains(*cell) || str::from_utf8(cell).is_ok_and(is_known)
            };
            // A row with a time or a number is not a header, so most rows skip the search for column names.
            let named =
                match filled().any(|cell| cell[0].is_ascii_digit() && !self.names.contains(cell)) {
                    true => 0,
                    false => filled().filter(is_name).count(),
                };

            let (cells, extra) = cells.split_at(cells.len().min(self.header.len()));
            let has_extra = extra.iter().any(|cell| !cell.is_empty());
            let names = self.header.iter().map(String::as_bytes);
            if !has_extra && cells.iter().map(|cell| without_joined_mark(cell)).eq(names) {
                // Concatenated files repeat their header.
                Ok(())
            } else if named > 1 && named * 2 > filled().count() {
                // Skipping this row would put the values below it under the wrong names.
                let message = format!(
                    "line {line} of the table is a header with other columns; move it and the rows below it to a file of their own"
                );
                Err(LogError::new("record.columns", message))
            } else if has_extra {
                self.too_wide.insert(line);
                Err(malformed(
                    line,
                    "there are more cells than columns; if the log has gained a column, add its name to the header, and otherwise quote cells that contain the delimiter",
                ))
            } else {
                row(line, cells)
            }
        };

        self.splitter.push(input, &mut check)?;
        if is_last {
            self.splitter.push(b"\n", &mut check)?;
            if self.splitter.used != (0, 0) {
                let line = self.splitter.reader.line() - 1;
                let error = malformed(line, "a quoted cell is never closed");
                self.splitter.skip(line, error)?;
            }
        }
        Ok(())
    }
}

/// Writes table rows as JSON objects.
pub(crate) struct JsonRows {
    /// For each column, its name as JSON and whether the header gave one.
    names: Vec<(String, bool)>,
    has_decimal_comma: bool,
    json: Vec<u8>,
}

impl JsonRows {
    pub(crate) fn new(dialect: &Dialect, is_known: &dyn Fn(&str) -> bool) -> Result<Self> {
        let mut seen = BTreeSet::new();
        if let Some(name) = dialect
            .header
            .iter()
            .find(|name| is_known(name) && !seen.insert(name.to_lowercase()))
        {
            return Err(LogError::new(
                codes::RECORD_CSV,
                format!("the table has two columns named {name:?}; rename one"),
            ));
        }

        let names = dialect
            .header
            .iter()
            .zip(1..)
            .map(|(name, number)| match name.as_str() {
                "" => (format!("\"column_{number}\":"), false),
                name => (format!("{}:", serde_json::Value::from(name)), true),
            });

        Ok(Self {
            names: names.collect(),
            has_decimal_comma: dialect.delimiter != b',',
            json: Vec::new(),
        })
    }

    /// Returns a row as a JSON object.
    pub(crate) fn write(&mut self, line: u64, cells: &[&[u8]]) -> Result<&[u8]> {
        let is_total = ["total", "totals", "sum", "grand total"]
            .iter()
            .any(|word| cells[0].eq_ignore_ascii_case(word.as_bytes()));
        if is_total || cells.len() == 1 && self.names.len() > 2 {
            return Err(malformed(
                line,
                "this looks like a note or a total; remove it, or pass --format lines if this is not a table",
            ));
        }
        self.json.clear();
        for (index, (name, is_named)) in self.names.iter().enumerate() {
            let cell = cells.get(index).copied().unwrap_or_default();
            if *is_named || !cell.is_empty() {
                self.json
                    .push(if self.json.is_empty() { b'{' } else { b',' });
                self.json.extend_from_slice(name.as_bytes());
                write_cell(cell, self.has_decimal_comma, &mut self.json);
            }
        }
        self.json.push(b'}');
        Ok(&self.json)
    }
}

fn write_cell(cell: &[u8], has_decimal_comma: bool, json: &mut Vec<u8>) {
    if matches!(
        cell,
        b"" | b"NULL" | b"null" | b"\\N" | b"#N/A" | b"N/A" | b"NaN"
    ) {
        return json.extend_from_slice(b"null");
    }
    if is_number(cell, has_decimal_comma) {
        return json.extend(
            cell.iter()
                .map(|byte| if *byte == b',' { b'.' } else { *byte }),
        );
    }

    json.push(b'"');
    for piece in cell.split_inclusive(|byte| matches!(byte, ..b' ' | b'"' | b'\\')) {
        match piece {
            [plain @ .., last @ (..b' ' | b'"' | b'\\')] => {
                json.extend_from_slice(plain);
                match last {
                    b'\n' => json.extend_from_slice(b"\\n"),
                    ..b' ' => json.extend_from_slice(format!("\\u{last:04x}").as_bytes()),
                    _ => json.extend([b'\\', *last]),
                }
            }
            plain => json.extend_from_slice(plain),
        }
    }
    json.push(b'"');
}

/// `007` is an id, and `5,000` may be five or five thousand, as may `5.000` where a comma can be
/// the decimal mark. All of these stay text.
fn is_number(cell: &[u8], has_decimal_comma: bool) -> bool {
    let unsigned = cell.strip_prefix(b"-").unwrap_or(cell);
    let (whole, rest) = unsigned.split_at(
        unsigned
            .iter()
            .take_while(|byte| byte.is_ascii_digit())
            .count(),
    );
    let is_fraction = |digits: &[u8]| !digits.is_empty() && digits.iter().all(u8::is_ascii_digit);
    matches!(whole, [b'0'] | [b'1'..=b'9', ..])
        && match rest {
            [] => true,
            [b'.', digits @ ..] => {
                let may_be_thousands = digits.len() == 3 && whole.len() <= 3 && whole != b"0";
                is_fraction(digits) && !(has_decimal_comma && may_be_thousands)
            }
            [b',', digits @ ..] => {
                has_decimal_comma && is_fraction(digits) && (digits.len() != 3 || whole == b"0")
            }
            _ => false,
        }
}
