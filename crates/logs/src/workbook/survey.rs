//! Measures a workbook before `calamine` reads it.
//!
//! That parser copies a number format and a font name into every style that uses them, and a path into every sheet.
//! A small file can therefore need far more memory than it unpacks to.

use std::io::{Cursor, Read as _};

use quick_xml::Reader;
use quick_xml::events::{BytesStart, Event};

use super::{MAX_UNPACKED_BYTES, too_large, unreadable};
use crate::codes;
use crate::{LogError, Result};

/// The memory limit for the parser's tables, not counting text. Excel's own limit of 65,490 styles fits.
const MAX_TABLE_BYTES: u64 = 128 << 20;
/// The parser's memory for one style, rounded up. `ENTRY_BYTES` is the same for an entry in its other tables.
const STYLE_BYTES: u64 = 512;
const ENTRY_BYTES: u64 = 96;

#[derive(Default)]
pub(super) struct Survey {
    /// The values that are saved with formulas are placeholders, because the file asks to be calculated when opened.
    pub(super) is_uncalculated: bool,
    /// Whether an array formula fills several cells. Only the first of those cells is marked as a formula.
    pub(super) has_array_formula: bool,
    styles: u64,
    sheets: u64,
    entries: u64,
    longest_format: u64,
    longest_font_name: u64,
    longest_path: u64,
}

impl Survey {
    /// Unpacks every part, because the sizes in the archive's directory may lie, and so may the parts' names.
    pub(super) fn of(archive: &[u8]) -> Result<Self> {
        let mut archive = zip::ZipArchive::new(Cursor::new(archive)).map_err(unreadable)?;
        let mut survey = Self::default();
        let mut left = MAX_UNPACKED_BYTES;
        let mut content = Vec::new();
        for index in 0..archive.len() {
            // A damaged part matters only if it is needed. Published workbooks have such leftovers.
            let Ok(part) = archive.by_index(index) else {
                continue;
            };
            content.clear();
            // What was read before an error still counts.
            let _ = part.take(left).read_to_end(&mut content);
            left -= content.len() as u64;
            if left == 0 {
                return Err(too_large("unpacks to more than 64 MiB"));
            }
            survey.scan(&content)?;
        }
        Ok(survey)
    }

    /// Counts the elements of one XML part. It is as lenient as `calamine`, and stops where `calamine` would.
    fn scan(&mut self, part: &[u8]) -> Result {
        let mut reader = Reader::from_reader(part);
        reader.config_mut().check_end_names = false;
        let mut buffer = Vec::new();
        loop {
            buffer.clear();
            match reader.read_event_into(&mut buffer) {
                Ok(Event::Start(element) | Event::Empty(element)) => self.count(&element),
                Ok(Event::Eof) | Err(_) => return Ok(()),
                Ok(_) => continue,
            }
            if self.table_bytes() > MAX_TABLE_BYTES {
                return Err(LogError::new(
                    codes::RECORD_TOO_LARGE,
                    "the workbook has too many or too long styles, texts or sheets; save the sheet as CSV",
                ));
            }
        }
    }

    fn count(&mut self, element: &BytesStart<'_>) {
        let length = element.len() as u64;
        let attribute = |name| {
            element
                .try_get_attribute(name)
                .ok()
                .flatten()
                .map(|found| found.value)
        };
        let is =
            |name, values: &[&str]| attribute(name).is_some_and(|value| values.contains(&&*value));

        match element.local_name().as_ref() {
            "xf" | "font" | "fill" | "border" => self.styles += 1,
            "numFmt" => {
                self.entries += 1;
                self.longest_format = self.longest_format.max(length);
            }
            "name" => self.longest_font_name = self.longest_font_name.max(length),
            "sheet" => self.sheets += 1,
            "Relationship" => {
                self.entries += 1;
                self.longest_path = self.longest_path.max(length);
            }
            "si" | "definedName" | "mergeCell" => self.entries += 1,
            "calcPr" => {
                self.is_uncalculated |=
                    is("fullCalcOnLoad", &["1", "true"]) || is("calcCompleted", &["0", "false"]);
            }
            "f" if is("t", &["array"]) => {
                self.has_array_formula |= attribute("ref").is_some_and(|range| range.contains(':'));
            }
            _ => {}
        }
    }

    /// Estimates the memory for the parser's tables. No factor exceeds the unpacked size, so nothing overflows.
    const fn table_bytes(&self) -> u64 {
        let style = STYLE_BYTES + self.longest_format + self.longest_font_name;
        // A sheet's path joins two relationships' targets.
        let sheet = STYLE_BYTES + 2 * self.longest_path;
        self.styles * style + self.sheets * sheet + self.entries * ENTRY_BYTES
    }
}
