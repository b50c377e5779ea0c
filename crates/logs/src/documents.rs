//! JSON that is not one row per line: arrays, indented objects and pandas frames.

use indexmap::IndexMap;
use serde::Deserialize;
use serde_json::value::{RawValue, to_raw_value};

use crate::codes;
use crate::decoder::Output;
use crate::spans::export::{Export, STREAMED_BYTES, is_export};
use crate::text::as_str;
use crate::{LogError, Result};

const MAX_NESTING: usize = 128;

/// The most memory that a frame may take once it is parsed.
const MAX_PARSED_BYTES: usize = 600 << 20;

/// The fields under which exports and APIs wrap their rows.
const WRAPPERS: [&str; 6] = ["data", "rows", "records", "items", "logs", "results"];

pub(crate) type Object<'a> = IndexMap<String, &'a RawValue>;

pub(crate) fn parse<'a, T: Deserialize<'a>>(json: &'a RawValue) -> Option<T> {
    serde_json::from_str(json.get()).ok()
}

/// Finds where values end, so that an array of any length is read in constant memory.
#[derive(Default)]
pub(crate) struct Documents {
    /// The current value, without insignificant white space.
    value: Vec<u8>,
    /// Takes the current value in pieces, if it is a large export of spans.
    export: Option<Export>,
    /// The current value is oversized, and is only read to find its end.
    is_skipping: bool,
    depth: usize,
    is_in_array: bool,
    is_in_string: bool,
    is_escaped: bool,
    follows_space: bool,
    line_breaks: u64,
}

impl Documents {
    pub(crate) fn push(&mut self, input: &[u8], is_last: bool, output: &mut Output<'_>) -> Result {
        for &byte in input {
            if !self.is_in_string {
                self.structure(byte, output)?;
            } else if byte == b'\n' {
                return Err(self.malformed("a string is never closed"));
            } else {
                self.value.push(byte);
                self.is_in_string = self.is_escaped || byte != b'"';
                self.is_escaped = !self.is_escaped && byte == b'\\';
            }
        }

        if is_last && (self.is_in_array || self.depth > 0) {
            return Err(self.malformed("the input is cut off"));
        }

        if self.is_skipping {
            self.value.clear();
        }
        if self.value.len() > STREAMED_BYTES && (self.export.is_some() || is_export(&self.value)) {
            self.export
                .get_or_insert_default()
                .push(&self.value, output)?;
            self.value.clear();
        }

        LogError::check_row_length(self.value.len()).or_else(|error| {
            self.is_skipping = true;
            output.skip(error)
        })
    }

    fn structure(&mut self, byte: u8, output: &mut Output<'_>) -> Result {
        let follows_space = std::mem::replace(&mut self.follows_space, byte.is_ascii_whitespace());
        match (byte, self.depth, self.is_in_array) {
            _ if self.follows_space => self.line_breaks += u64::from(byte == b'\n'),
            (b'[', 0, false) => self.is_in_array = true,
            (b']', 0, true) => self.is_in_array = false,
            (b',', 0, _) => {}
            (b'{' | b'[', MAX_NESTING, _) => {
                return Err(self.malformed("values are nested more than 128 levels deep"));
            }
            (b'{', ..) | (b'[', 1.., _) => {
                self.depth += 1;
                self.value.push(byte);
            }
            (_, 0, _) => return Err(self.malformed(
                "expected an object with named fields, as pandas writes with orient=\"records\"",
            )),
            (b'}' | b']', ..) => {
                self.depth -= 1;
                self.value.push(byte);
                if self.depth == 0 {
                    self.emit(output)?;
                }
            }
            _ => {
                // Joining `1 2` would turn invalid JSON into a different number.
                if follows_space
                    && !b",:".contains(&byte)
                    && self
                        .value
                        .last()
                        .is_some_and(|last| !b",:[{".contains(last))
                {
                    self.value.push(b' ');
                }
                self.is_in_string = byte == b'"';
                self.value.push(byte);
            }
        }
        Ok(())
    }

    fn emit(&mut self, output: &mut Output<'_>) -> Result {
        if std::mem::take(&mut self.is_skipping) {
            self.value = Vec::new();
            return Ok(());
        }
        if let Some(export) = self.export.take() {
            return export.finish(&std::mem::take(&mut self.value), output);
        }
        let text = as_str(&self.value)?;
        let frame =
            (!self.is_in_array).then(|| Frame::read(text, &|name| output.options.recognizes(name)));
        match frame.flatten() {
            Some(frame) => frame.emit(output)?,
            None => output.row(text)?,
        }
        self.value.clear();
        Ok(())
    }

    fn malformed(&self, problem: &str) -> LogError {
        let line = self.line_breaks + 1;
        LogError::new(
            codes::RECORD_JSON,
            format!(
                "line {line} of the JSON: {problem}; --format lines records each line as it is"
            ),
        )
    }
}

/// One object that holds many rows.
pub(crate) enum Frame<'a> {
    /// A wrapped list, such as pandas' `table` orientation.
    List(Vec<&'a RawValue>),
    /// The other pandas orientations, by their names.
    Columns(IndexMap<String, Object<'a>>),
    Index(IndexMap<String, Object<'a>>),
    Split(Split<'a>),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Split<'a> {
    columns: Vec<String>,
    #[serde(default)]
    index: Vec<serde_json::Value>,
    #[serde(borrow)]
    data: Vec<Vec<&'a RawValue>>,
}

impl<'a> Frame<'a> {
    pub(crate) fn read(text: &'a str, is_known: &dyn Fn(&str) -> bool) -> Option<Self> {
        // Too large to parse as a frame. The caller then refuses it as a row with too many values.
        if parsed_bytes(text.as_bytes()) > MAX_PARSED_BYTES {
            return None;
        }

        if let Ok(split) = serde_json::from_str::<Split<'a>>(text) {
            return split
                .data
                .iter()
                .all(|row| row.len() == split.columns.len())
                .then_some(Self::Split(split));
        }

        if let Ok(outer) = serde_json::from_str::<IndexMap<String, Object<'a>>>(text) {
            let is_integer = |key: &String| key.parse::<u64>().is_ok();
            let first = outer.values().next().filter(|first| !first.is_empty())?;
            let is_wide =
                outer.len() > 2 && first.len() > 1 && outer.keys().any(|name| is_known(name));
            return match outer.values().all(|inner| inner.keys().eq(first.keys())) {
                true if outer.keys().all(is_integer) => Some(Self::Index(outer)),
                true if is_wide || outer.len() > 1 && first.keys().all(is_integer) => {
                    Some(Self::Columns(outer))
                }
                _ => None,
            };
        }

        let object: Object<'a> = serde_json::from_str(text).ok()?;
        let rows: Vec<&RawValue> = WRAPPERS
            .iter()
            .find_map(|name| parse(object.get(*name).copied()?))?;
        let has_known = |object: &Object<'_>| object.keys().any(|name| is_known(name));
        (!has_known(&object) && has_known(&parse(rows.first()?)?)).then_some(Self::List(rows))
    }

    pub(crate) fn has_column(&self, is_known: &dyn Fn(&str) -> bool) -> bool {
        match self {
            Self::List(_) => true,
            Self::Columns(columns) => columns.keys().any(|name| is_known(name)),
            Self::Index(rows) => rows[0].keys().any(|name| is_known(name)),
            Self::Split(split) => split.columns.iter().any(|name| is_known(name)),
        }
    }

    fn emit(&self, output: &mut Output<'_>) -> Result {
        match self {
            Self::List(rows) => rows.iter().try_for_each(|row| output.row(row.get())),
            Self::Index(rows) => rows
                .iter()
                .try_for_each(|(index, row)| emit_row(index, row.clone(), output)),
            Self::Columns(columns) => {
                columns[0]
                    .keys()
                    .enumerate()
                    .try_for_each(|(place, index)| {
                        emit_row(
                            index,
                            columns
                                .iter()
                                .map(|(name, cells)| (name.clone(), cells[place]))
                                .collect(),
                            output,
                        )
                    })
            }
            Self::Split(split) => split
                .data
                .iter()
                .enumerate()
                .try_for_each(|(place, cells)| {
                    let index = split
                        .index
                        .get(place)
                        .map_or_else(|| place.to_string(), ToString::to_string);
                    emit_row(
                        index.trim_matches('"'),
                        split
                            .columns
                            .iter()
                            .cloned()
                            .zip(cells.iter().copied())
                            .collect(),
                        output,
                    )
                }),
        }
    }
}

/// Estimates the memory that the tables of a frame take.
fn parsed_bytes(json: &[u8]) -> usize {
    let values = memchr::memchr_iter(b',', json).count();
    let names = memchr::memmem::find_iter(json, "\":").count();
    let containers = memchr::memchr2_iter(b'{', b'[', json).count();
    24 * values + 112 * names + 256 * containers
}

/// Emits a row of a frame. An index that is more than a row number, such as a time, is kept.
fn emit_row(index: &str, row: Object<'_>, output: &mut Output<'_>) -> Result {
    let kept = to_raw_value(index)
        .ok()
        .filter(|_| index.parse::<u32>().is_err() || index.len() > 9);
    let mut row: Object<'_> = row;
    if let Some(index) = &kept {
        // pandas also uses `level_0` when a column is already called `index`.
        let name = if row.contains_key("index") {
            "level_0"
        } else {
            "index"
        };
        row.entry(name.to_owned()).or_insert(index);
    }
    output.row(&serde_json::to_string(&row).map_err(LogError::unreadable)?)
}
