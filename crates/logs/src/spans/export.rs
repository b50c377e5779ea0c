//! Takes the spans out of an OTLP, Tempo or Jaeger export of any size, one at a time.

use memchr::memmem::find;

use crate::decoder::Output;
use crate::{LogError, Result};

/// A value of this size is read piece by piece if it is an export.
pub(crate) const STREAMED_BYTES: usize = 1 << 20;

const LIST: &[u8] = b"\"spans\":";

/// Returns whether JSON without insignificant line breaks begins like an export.
pub(crate) fn is_export(json: &[u8]) -> bool {
    let start = &json[..json.len().min(64 << 10)];
    let has = |name: &str| find(start, format!("\"{name}\":").as_bytes()).is_some();
    let names = [
        "resourceSpans",
        "resource_spans",
        "scopeSpans",
        "instrumentationLibrarySpans",
    ];
    start.trim_ascii_start().starts_with(b"{")
        && (names.into_iter().any(has) || ["traceID", "spans", "spanID"].into_iter().all(has))
}

/// Keeps only the current span, or outside a list of spans the last few bytes.
#[derive(Default)]
pub(crate) struct Export {
    held: Vec<u8>,
    depth: usize,
    /// The depth inside the current list of spans.
    list: Option<usize>,
    is_in_string: bool,
    is_escaped: bool,
}

impl Export {
    pub(crate) fn push(&mut self, input: &[u8], output: &mut Output<'_>) -> Result {
        for &byte in input {
            if self.is_in_string {
                self.held.push(byte);
                self.is_in_string = self.is_escaped || byte != b'"';
                self.is_escaped = !self.is_escaped && byte == b'\\';
            } else if !byte.is_ascii_whitespace() {
                self.structure(byte, output)?;
            }
        }
        LogError::check_row_length(self.held.len())
    }

    fn structure(&mut self, byte: u8, output: &mut Output<'_>) -> Result {
        let is_between_spans = self.list == Some(self.depth);
        match byte {
            b'{' | b'[' => self.depth += 1,
            b'}' | b']' => self.depth = self.depth.checked_sub(1).ok_or_else(malformed)?,
            _ => self.is_in_string = byte == b'"',
        }
        match (byte, self.list) {
            (b'[', None) if self.held.ends_with(LIST) => self.list = Some(self.depth),
            (b']', _) if is_between_spans => self.list = None,
            (b',', None) => {}
            (b',', _) if is_between_spans => {}
            (b'}', Some(list)) if list == self.depth => {
                self.held.push(byte);
                let span =
                    serde_json::from_str(&output.repair(&self.held)).map_err(|_| malformed())?;
                output.span(span)?;
            }
            _ => {
                self.held.push(byte);
                return Ok(());
            }
        }
        self.held.clear();
        Ok(())
    }

    pub(crate) fn finish(mut self, rest: &[u8], output: &mut Output<'_>) -> Result {
        self.push(rest, output)?;
        if self.depth > 0 {
            Err(malformed())
        } else {
            Ok(())
        }
    }
}

fn malformed() -> LogError {
    LogError::new(
        "record.json",
        "the export of spans is cut off or is not valid JSON; check it with `jq empty FILE`",
    )
}
