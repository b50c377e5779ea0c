//! The pipeline from bytes to rows. Input is pushed, so it works for streams that never end.

use std::sync::Arc;

use althing::records::LogOptions;
use serde::de::IgnoredAny;

use crate::codes;
use crate::csv::{CsvReader, JsonRows, SkippedRow};
use crate::detect::{Flow, Origin, SAMPLE_BYTES, Sample, Shape};
use crate::documents::Documents;
use crate::lines::Lines;
use crate::row::Row;
use crate::spans::export::{Export, is_export};
use crate::spans::traces::Traces;
use crate::spans::{Span, may_hold_spans, spans_of};
use crate::text::{Found, Text, as_str, restore_bad_bytes};
use crate::{Format, LogError, MAX_ROW_BYTES, Result};

pub(crate) type Sink<'a> = &'a mut dyn FnMut(Row<'_>) -> Result;

/// What decoding changed or left out.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Notes {
    pub(crate) titles: u64,
    /// The number of spans that are not calls.
    pub(crate) spans: u64,
    /// Spans that may stand for the same call as another one.
    pub(crate) doubled: u64,
    /// Rows that were skipped under the reader's [`Tolerance`].
    pub(crate) unreadable: u64,
    /// The last skipped row, if the log is a table.
    pub(crate) unreadable_row: Option<SkippedRow>,
    /// Some of the skipped rows are UTF-8 in a log of UTF-16.
    pub(crate) is_mixed: bool,
    /// Rows do not correspond to lines.
    pub(crate) is_reshaped: bool,
}

/// Which unreadable rows are skipped with a warning instead of ending the input.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Tolerance {
    Strict,
    /// Skips oversized rows and broken span exports.
    Lenient,
    /// Also skips rows that don't fit their table, because a follower would stop at them again after every restart.
    Following,
}

impl Tolerance {
    /// Returns whether a row with this error is skipped. A failed write is never skipped.
    pub(crate) fn skips(self, error: &LogError) -> bool {
        match error.code() {
            codes::RECORD_LOG | codes::RECORD_JSON => self != Self::Strict,
            codes::RECORD_CSV => self == Self::Following,
            _ => false,
        }
    }
}

pub(crate) struct Output<'a> {
    pub(crate) options: &'a LogOptions,
    pub(crate) format: Format,
    pub(crate) notes: &'a mut Notes,
    pub(crate) tolerance: Tolerance,
    found: Found,
    traces: &'a mut Traces,
    sink: Sink<'a>,
}

impl Output<'_> {
    /// Skips an unreadable row if the tolerance allows that, and otherwise returns the error.
    pub(crate) fn skip(&mut self, error: LogError) -> Result {
        if !self.tolerance.skips(&error) {
            return Err(error);
        }
        self.notes.unreadable += 1;
        Ok(())
    }

    pub(crate) fn raw(&mut self, row: &[u8]) -> Result {
        LogError::check_memory(row)?;
        emit(row, self.format, self.found, self.sink)
    }

    /// Emits a row, or the calls in the spans that it holds.
    pub(crate) fn row(&mut self, row: &str) -> Result {
        let may_hold_spans = may_hold_spans(row);
        if may_hold_spans
            && is_export(row.as_bytes())
            && serde_json::from_str::<IgnoredAny>(row).is_ok()
        {
            return Export::default().finish(row.as_bytes(), self);
        }
        if let Err(error) = LogError::check_value_count(row.as_bytes()) {
            return self.skip(error);
        }

        if may_hold_spans && let Some(spans) = spans_of(row, self.options) {
            return spans.into_iter().try_for_each(|span| self.add(span));
        }
        if !self.traces.is_waiting() {
            return self.raw(row.as_bytes());
        }
        self.traces.push_row(row.to_owned());
        self.release(Flow::More)
    }

    pub(crate) fn add(&mut self, span: Span) -> Result {
        let mut calls = self.traces.calls_in(span).into_iter();
        calls.try_for_each(|span| self.add_call(span))
    }

    fn add_call(&mut self, mut span: Span) -> Result {
        // If the mapping leaves a wrapper out, the span inside it has to count.
        if span.response.is_some() && self.options.leaves_out(&span.row) {
            span.response = None;
        }

        // Without a preset, filters may say which spans are calls.
        let is_recorded =
            span.is_call() || !self.options.has_preset() && !self.options.selection().is_empty();
        self.notes.is_reshaped = true;
        self.notes.spans += u64::from(!is_recorded);
        self.traces.push_span(span, is_recorded);
        self.release(Flow::More)
    }

    /// Emits the rows that no longer wait for the ancestors of a call.
    fn release(&mut self, flow: Flow) -> Result {
        while let Some(row) = self.traces.pop(flow == Flow::Idle, flow == Flow::End) {
            self.raw(row.as_bytes())?;
        }
        Ok(())
    }
}

fn emit(text: &[u8], format: Format, found: Found, sink: Sink<'_>) -> Result {
    let mut row = Row {
        bytes: text,
        format,
        encoding: found.encoding,
        bad_byte: None,
    };
    if found.bad_byte.is_none() {
        return sink(row);
    }

    let restored = restore_bad_bytes(text);
    row.bytes = &restored;
    // The halves of a character that a container runtime has split are whole again.
    if str::from_utf8(row.bytes).is_err() {
        row.bad_byte = found.bad_byte;
    }
    sink(row)
}

enum Stage {
    Detecting(Vec<u8>),
    Lines(Lines),
    Documents(Documents),
    Table(Box<CsvReader>, JsonRows),
}

pub(crate) struct Decoder {
    text: Text,
    rows: RowSplitter,
}

struct RowSplitter {
    options: Arc<LogOptions>,
    format: Format,
    origin: Origin,
    stage: Stage,
    found: Found,
    notes: Notes,
    traces: Traces,
    tolerance: Tolerance,
}

impl Decoder {
    pub(crate) fn new(options: &Arc<LogOptions>, format: Format, origin: Origin) -> Self {
        let format = match format {
            Format::Auto if options.has_pattern() => Format::JsonLines,
            given => given,
        };
        let encoding = options.text_encoding();
        let rows = RowSplitter {
            options: Arc::clone(options),
            format,
            origin,
            stage: Stage::Detecting(Vec::new()),
            found: Found {
                encoding,
                bad_byte: None,
            },
            notes: Notes::default(),
            traces: Traces::default(),
            tolerance: Tolerance::Strict,
        };
        Self {
            text: Text::new(encoding),
            rows,
        }
    }

    pub(crate) const fn set_tolerance(&mut self, tolerance: Tolerance) {
        self.rows.tolerance = tolerance;
    }

    /// Emits calls without waiting for their ancestors.
    pub(crate) const fn hurry(&mut self) {
        self.rows.traces.is_hurried = true;
    }

    /// Lets calls wait beyond [`Flow::End`], for [`continue_in`](Self::continue_in).
    pub(crate) const fn expect_continuation(&mut self) {
        self.rows.traces.is_continued = true;
    }

    pub(crate) fn is_waiting(&self) -> bool {
        self.rows.traces.is_waiting()
    }

    /// Emits the waiting calls whose ancestors `next` has read. Without `next`, emits all of them.
    pub(crate) fn continue_in(&mut self, next: Option<&mut Self>, sink: Sink<'_>) -> Result {
        let traces = &mut self.rows.traces;
        let mut found = self.rows.found;
        match next {
            Some(next) => {
                traces.adopt(&mut next.rows.traces);
                // A call takes over the names in its ancestors, along with their bad bytes.
                found.bad_byte = found.bad_byte.or(next.rows.found.bad_byte);
            }
            None => traces.is_continued = false,
        }
        while let Some(row) = traces.pop(false, true) {
            emit(row.as_bytes(), self.rows.format, found, sink)?;
        }
        Ok(())
    }

    /// Decodes more input and passes the complete rows to `sink`. Nothing may be pushed after [`Flow::End`].
    pub(crate) fn push(&mut self, bytes: &[u8], flow: Flow, sink: Sink<'_>) -> Result {
        self.text
            .push(bytes, flow == Flow::End, &mut |text, found| {
                self.rows.found = found;
                self.rows.push(text, Flow::More, sink)
            })?;
        if self.text.utf8_lines() > 0 && self.rows.tolerance == Tolerance::Strict {
            let message = "the log is UTF-16, but has lines in UTF-8; move those to a file of their own, or pass --lenient to skip them";
            return Err(LogError::new(codes::RECORD_ENCODING, message));
        }
        if flow == Flow::More {
            Ok(())
        } else {
            self.rows.push(&[], flow, sink)
        }
    }

    pub(crate) const fn format(&self) -> Format {
        self.rows.format
    }

    /// As [`Text::check_named_encoding`]. Call it at the end of the input.
    pub(crate) fn check_named_encoding(&self) -> Result {
        self.text.check_named_encoding()
    }

    pub(crate) fn notes(&self) -> Notes {
        let notes = self.rows.notes;
        Notes {
            is_reshaped: notes.is_reshaped || !self.text.is_plain() || !self.format().is_live(),
            doubled: self.rows.traces.doubled,
            unreadable: notes.unreadable + self.text.utf8_lines(),
            is_mixed: self.text.utf8_lines() > 0,
            ..notes
        }
    }

    /// Returns whether the input could end here without cutting a row or a document short.
    pub(crate) fn is_between_lines(&self) -> bool {
        match &self.rows.stage {
            Stage::Detecting(held) => held.last().is_none_or(|last| *last == b'\n'),
            Stage::Lines(lines) => !lines.is_within_line(),
            Stage::Documents(_) | Stage::Table(..) => false,
        }
    }
}

impl RowSplitter {
    fn push(&mut self, text: &[u8], flow: Flow, sink: Sink<'_>) -> Result {
        let is_last = flow == Flow::End;
        let mut output = Output {
            options: &self.options,
            format: self.format,
            found: self.found,
            notes: &mut self.notes,
            tolerance: self.tolerance,
            traces: &mut self.traces,
            sink: &mut *sink,
        };

        let split = match &mut self.stage {
            Stage::Lines(lines) => lines.push(text, is_last, &mut output),
            Stage::Documents(documents) => documents.push(text, is_last, &mut output),
            Stage::Table(reader, json) => {
                let options = output.options;
                let is_known = |name: &str| options.recognizes(name);
                let read = reader.push(text, is_last, &is_known, &mut |line, cells| {
                    output.row(as_str(json.write(line, cells)?)?)
                });
                for row in reader.take_skipped() {
                    output.notes.unreadable += 1;
                    output.notes.unreadable_row = Some(row);
                }
                read
            }
            Stage::Detecting(held) => {
                let mut held = std::mem::take(held);
                // Examining a long first line again for every chunk would take quadratic time.
                let is_filled =
                    held.len() < SAMPLE_BYTES && held.len() + text.len() >= SAMPLE_BYTES;
                let is_worthwhile = flow != Flow::More || is_filled || text.contains(&b'\n');
                held.extend_from_slice(text);

                if self.tolerance != Tolerance::Strict && held.len() > MAX_ROW_BYTES {
                    (self.format, self.stage) = (Format::JsonLines, Stage::Lines(Lines::default()));
                    return self.push(&held, flow, sink);
                }
                LogError::check_row_length(held.len())?;

                if is_worthwhile && self.detect(&held, flow)? {
                    return self.push(&held, flow, sink);
                }
                self.stage = Stage::Detecting(held);
                return Ok(());
            }
        };

        split.and_then(|()| output.release(flow))
    }

    fn detect(&mut self, bytes: &[u8], flow: Flow) -> Result<bool> {
        let is_known = &|name: &str| self.options.recognizes(name);
        let sample = Sample {
            bytes,
            flow,
            origin: self.origin,
            is_followed: self.tolerance == Tolerance::Following,
            is_known,
        };

        (self.format, self.stage) = match sample.shape(self.format)? {
            None => return Ok(false),
            Some(Shape::Lines) if self.format == Format::Lines => {
                (Format::Lines, Stage::Lines(Lines::default()))
            }
            Some(Shape::Lines) => (Format::JsonLines, Stage::Lines(Lines::default())),
            Some(Shape::Documents) => (Format::Json, Stage::Documents(Documents::default())),
            Some(Shape::Table(dialect)) => {
                self.notes.titles += dialect.titles as u64;
                (
                    Format::Csv,
                    Stage::Table(
                        Box::new(CsvReader::new(&dialect).tolerating(self.tolerance)),
                        JsonRows::new(&dialect, is_known)?,
                    ),
                )
            }
        };
        Ok(true)
    }
}
