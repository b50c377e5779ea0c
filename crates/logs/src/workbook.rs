//! A spreadsheet as its author sees it: sheets of numbered rows, with no header assumed.

mod survey;

use std::io::Cursor;

use calamine::{DataRef, Dimensions, Reader as _, SheetType, SheetVisible, Xlsx};
use csv_core::{ReadFieldResult, ReaderBuilder};
use encoding_rs::UTF_8;

use self::survey::Survey;
use crate::body::append_limited;
use crate::codes;
use crate::csv::delimiter_of;
use crate::text::{Text, as_str, refuse_binary};
use crate::{LogError, Result};

/// A row's number and cells.
type Row = (u64, Vec<String>);

const MAX_UNPACKED_BYTES: u64 = 64 << 20;
const MAX_CELLS: usize = 1_000_000;
const UNCALCULATED: &str = "#CALC!";

type Rows = Vec<(u64, Vec<String>)>;

/// The visible sheets of an `.xlsx` workbook, or a CSV or TSV file as one sheet without a name.
#[derive(Debug, Clone)]
pub struct Workbook {
    sheets: Vec<(String, Rows)>,
}

impl Workbook {
    /// The largest file, in bytes.
    pub const MAX_BYTES: usize = 16 << 20;

    /// Reads a file. Formulas give the values that were saved with them, or `#CALC!` if the file has
    /// not been calculated. Dates read `2027-03-31`.
    ///
    /// # Errors
    /// [`LogError`] for other or damaged files, and beyond 16 MiB, 64 MiB unpacked, a million cells or
    /// 128 MiB for styles and other tables.
    pub fn read(bytes: &[u8]) -> Result<Self> {
        if bytes.len() > Self::MAX_BYTES {
            return Err(too_large("is larger than 16 MiB"));
        }
        let sheets = match bytes {
            [b'P', b'K', 3, 4, ..] => read_xlsx(bytes)?,
            [0xd0, 0xcf, 0x11, 0xe0, ..] => {
                return Err(unreadable("it is an .xls file, or has a password"));
            }
            _ => vec![(String::new(), read_delimited(bytes)?)],
        };
        Ok(Self { sheets })
    }

    /// Each sheet's name and the rows that have content, with their numbers from 1. Rows may differ in length.
    #[must_use]
    pub fn into_sheets(self) -> Vec<(String, Vec<Row>)> {
        self.sheets
    }
}

fn too_large(how: &str) -> LogError {
    LogError::new(
        codes::RECORD_TOO_LARGE,
        format!("the spreadsheet {how}; split it"),
    )
}

fn unreadable(cause: impl std::fmt::Display) -> LogError {
    LogError::new(
        "inventory.workbook",
        format!("the workbook can't be read ({cause}); save it as .xlsx or CSV"),
    )
}

/// Limits the cells and bytes that are kept. The file's size is no bound, because any number of cells can refer to one
/// shared string.
#[derive(Default)]
struct Budget {
    cells: usize,
    bytes: u64,
}

impl Budget {
    fn put(&mut self, rows: &mut Rows, (row, column): (u64, usize), text: &str) -> Result {
        let text = text.trim();
        if text.is_empty() {
            return Ok(());
        }
        if rows.last().is_none_or(|(last, _)| *last != row) {
            rows.push((row, Vec::new()));
        }
        match rows.last_mut() {
            Some((_, cells)) => self.set(cells, column, text),
            None => Ok(()),
        }
    }

    /// Copies a merged cell's value into every row that it spans. The file stores the value only in the first row.
    fn fill_down(&mut self, rows: &mut Rows, Dimensions { start, end }: Dimensions) -> Result {
        let (first, last, column) = (
            u64::from(start.0) + 1,
            u64::from(end.0) + 1,
            start.1 as usize,
        );
        let from = rows.partition_point(|(row, _)| *row < first);
        let mut spanned = rows[from..].iter_mut().take_while(|(row, _)| *row <= last);
        let top = spanned.next().filter(|(row, _)| *row == first);
        match top
            .and_then(|(_, cells)| cells.get(column))
            .filter(|text| !text.is_empty())
        {
            Some(text) => spanned.try_for_each(|(_, cells)| self.set(cells, column, text)),
            None => Ok(()),
        }
    }

    /// Marks the empty cells below an uncalculated cell as uncalculated too. An array formula that was never calculated
    /// may be saved in its first cell only.
    fn spill_unknown(&mut self, rows: &mut Rows) -> Result {
        let mut unknown = Vec::new();
        for (_, cells) in rows {
            for column in unknown {
                if cells.get(column).is_none_or(String::is_empty) {
                    self.set(cells, column, UNCALCULATED)?;
                }
            }
            unknown =
                Vec::from_iter((0..cells.len()).filter(|column| cells[*column] == UNCALCULATED));
        }
        Ok(())
    }

    fn set(&mut self, cells: &mut Vec<String>, column: usize, text: &str) -> Result {
        self.cells += (column + 1).saturating_sub(cells.len()).max(1);
        self.bytes += text.len() as u64;
        if self.cells > MAX_CELLS || self.bytes > MAX_UNPACKED_BYTES {
            return Err(too_large("has more than a million cells or 64 MiB of text"));
        }
        cells.resize(cells.len().max(column + 1), String::new());
        text.clone_into(&mut cells[column]);
        Ok(())
    }
}

/// Copies each ZIP entry's modification time from the central directory to its local header (APPNOTE 4.3.7 and 4.3.12).
///
/// The two times differ in some published workbooks. Excel opens such files, but the `zip` crate rejects them.
fn align_times(archive: &mut [u8], mut entry: usize) -> Option<()> {
    loop {
        let header: [u8; 46] = *archive
            .get(entry..)?
            .first_chunk()
            .filter(|header| header.starts_with(b"PK\x01\x02"))?;
        let number = |at: usize, length: usize| {
            header[at..at + length]
                .iter()
                .rfold(0, |sum, byte| sum << 8 | usize::from(*byte))
        };
        let own = archive.get_mut(number(42, 4)..)?.get_mut(..14)?;
        own[10..].copy_from_slice(&header[12..16]);
        entry += header.len() + number(28, 2) + number(30, 2) + number(32, 2);
    }
}

fn read_xlsx(bytes: &[u8]) -> Result<Vec<(String, Rows)>> {
    let directory = zip::ZipArchive::new(Cursor::new(bytes))
        .map_err(unreadable)?
        .central_directory_start();
    let mut aligned = bytes.to_vec();
    align_times(
        &mut aligned,
        usize::try_from(directory).unwrap_or(usize::MAX),
    );
    let bytes = aligned.as_slice();

    let survey = Survey::of(bytes)?;
    let mut workbook = Xlsx::new(Cursor::new(bytes)).map_err(unreadable)?;

    let (mut sheets, mut budget) = (Vec::new(), Budget::default());
    let listed = workbook.sheets_metadata().to_vec().into_iter();
    for sheet in listed
        .filter(|sheet| sheet.typ == SheetType::WorkSheet && sheet.visible == SheetVisible::Visible)
        .take(256)
    {
        // Read cell by cell, because a range would allocate the whole rectangle between the most distant cells.
        let (mut reader, mut rows) = (
            workbook
                .worksheet_cells_reader(&sheet.name)
                .map_err(unreadable)?,
            Vec::new(),
        );
        while let Some(cell) = reader
            .next_cell_with_formula_metadata()
            .map_err(unreadable)?
        {
            // Libraries save a formula without a value, or with the placeholder 0.
            let is_unknown = match (&cell.formula, &cell.value) {
                (Some(_), value) => survey.is_uncalculated || *value == DataRef::Empty,
                (None, DataRef::Float(0.0) | DataRef::Int(0)) => {
                    survey.is_uncalculated && survey.has_array_formula
                }
                (None, _) => false,
            };

            let text = match is_unknown {
                true => UNCALCULATED.to_owned(),
                false => text_of(&cell.value),
            };
            let (row, column) = cell.pos;
            budget.put(&mut rows, (u64::from(row) + 1, column as usize), &text)?;
        }
        drop(reader);

        if survey.has_array_formula {
            budget.spill_unknown(&mut rows)?;
        }
        for merged in workbook
            .merge_cells_by_sheet_name(&sheet.name)
            .map_err(unreadable)?
        {
            budget.fill_down(&mut rows, merged)?;
        }

        sheets.push((sheet.name, rows));
    }
    Ok(sheets)
}

fn text_of(value: &DataRef<'_>) -> String {
    match value {
        DataRef::String(text) | DataRef::DurationIso(text) => text.clone(),
        DataRef::SharedString(text) => (*text).to_owned(),
        DataRef::DateTimeIso(text) => format!("{text:.10}"),
        DataRef::Int(number) => number.to_string(),
        DataRef::Float(number) => number.to_string(),
        DataRef::Bool(flag) => flag.to_string(),
        // Excel's dates end with the year 9999.
        DataRef::DateTime(date)
            if date.is_datetime() && (1.0..2_958_466.0).contains(&date.as_f64()) =>
        {
            let (year, month, day, ..) = date.to_ymd_hms_milli();
            format!("{year}-{month:02}-{day:02}")
        }
        DataRef::DateTime(date) => date.as_f64().to_string(),
        DataRef::Error(error) => error.to_string(),
        DataRef::Empty => String::new(),
    }
}

fn read_delimited(bytes: &[u8]) -> Result<Rows> {
    let mut text = Vec::new();
    let mut bad_byte = None;
    Text::new(UTF_8).push(bytes, true, &mut |more, found| {
        bad_byte = found.bad_byte;
        append_limited(&mut text, more)
    })?;
    refuse_binary(&text)?;
    if let Some(bad) = bad_byte {
        return Err(bad.refusal("save the file again as \"CSV UTF-8\" or .xlsx"));
    }
    text.push(b'\n');
    split(&text, delimiter_of(&text))
}

/// Splits a text that ends with a line break into rows.
fn split(mut text: &[u8], delimiter: u8) -> Result<Rows> {
    let mut reader = ReaderBuilder::new().delimiter(delimiter).build();
    let mut rows = Vec::new();
    let mut budget = Budget::default();
    let (mut cell, mut row, mut column) = (vec![0; text.len()], 1, 0);
    loop {
        if column == 0 {
            // The CSV reader skips empty lines, but they count in a spreadsheet's row numbers.
            while let Some(rest) = [&b"\r\n"[..], b"\n", b"\r"]
                .iter()
                .find_map(|end| text.strip_prefix(*end))
            {
                (text, row) = (rest, row + 1);
            }
        }
        if text.is_empty() {
            return Ok(rows);
        }

        let (result, read, written) = reader.read_field(text, &mut cell);
        let ReadFieldResult::Field { record_end } = result else {
            return Err(LogError::new(
                codes::RECORD_CSV,
                format!("row {row}: a quoted cell is never closed"),
            ));
        };
        budget.put(&mut rows, (row, column), as_str(&cell[..written])?)?;

        let is_crlf = text[..read].ends_with(b"\r") && text[read..].starts_with(b"\n");
        text = &text[read + usize::from(is_crlf)..];
        (row, column) = if record_end {
            (row + 1, 0)
        } else {
            (row, column + 1)
        };
    }
}
