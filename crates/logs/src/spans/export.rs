//! Takes the spans out of an OTLP, Tempo or Jaeger export of any size, one at a time.

use memchr::memmem::find;
use serde_json::{Map, Value};

use super::{Span, mlflow, origin_in};
use crate::codes;
use crate::decoder::Output;
use crate::{LogError, Result};

/// A value of this size is read piece by piece if it is an export.
pub(crate) const STREAMED_BYTES: usize = 1 << 20;

/// The most bytes of MLflow spans to buffer for comparing them with each other.
const MAX_MLFLOW_BYTES: usize = 16 << 20;

const LIST: &[u8] = b"\"spans\":";
const RESOURCE: &[u8] = b"\"resource\":";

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

/// A streaming parser for an export. It buffers only the current span or resource, or the last few bytes between them.
#[derive(Default)]
pub(crate) struct Export {
    held: Vec<u8>,
    depth: usize,
    /// The depth inside the current list of spans.
    list: Option<usize>,
    /// The depth inside the resource that is being read.
    within_resource: Option<usize>,
    /// The last resource, and the depth of the object whose spans it describes.
    resource: Option<(Value, usize)>,
    /// Whether one of MLflow's spans is a call depends on the others, so they wait for the end of the export.
    mlflow: Vec<Span>,
    mlflow_bytes: usize,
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
        self.resource.take_if(|(_, depth)| self.depth < *depth);

        match (byte, self.list) {
            (b'}', None) if self.within_resource == Some(self.depth + 1) => {
                self.held.push(byte);
                let resource = serde_json::from_slice(&self.held).map_err(|_| malformed())?;
                self.resource = origin_in(&resource).map(|origin| (origin, self.depth));
                self.within_resource = None;
            }
            _ if self.within_resource.is_some() => {
                self.held.push(byte);
                return Ok(());
            }
            (b'{', None) if self.held.ends_with(RESOURCE) => {
                (self.held, self.within_resource) = (vec![byte], Some(self.depth));
                return Ok(());
            }
            (b'[', None) if self.held.ends_with(LIST) => self.list = Some(self.depth),
            (b']', _) if is_between_spans => self.list = None,
            (b',', None) => {}
            (b',', _) if is_between_spans => {}
            (b'}', Some(list)) if list == self.depth => {
                self.held.push(byte);
                LogError::check_value_count(&self.held)?;
                let mut span: Map<String, Value> =
                    serde_json::from_slice(&self.held).map_err(|_| malformed())?;
                if let Some((resource, _)) = &self.resource {
                    span.entry("resource").or_insert_with(|| resource.clone());
                }
                self.add(Span::read(span.into()), output)?;
            }
            _ => {
                self.held.push(byte);
                return Ok(());
            }
        }

        self.held.clear();
        Ok(())
    }

    fn add(&mut self, span: Span, output: &mut Output<'_>) -> Result {
        if mlflow::trace_of(&span).is_none() || !output.options.has_preset() {
            return output.add(span);
        }
        self.mlflow.push(span);
        self.mlflow_bytes += self.held.len();
        if self.mlflow_bytes > MAX_MLFLOW_BYTES {
            self.release(output)?;
        }
        Ok(())
    }

    fn release(&mut self, output: &mut Output<'_>) -> Result {
        mlflow::complete_exported(&mut self.mlflow);
        self.mlflow_bytes = 0;
        self.mlflow.drain(..).try_for_each(|span| output.add(span))
    }

    pub(crate) fn finish(mut self, rest: &[u8], output: &mut Output<'_>) -> Result {
        self.push(rest, output)?;
        if self.depth > 0 {
            Err(malformed())
        } else {
            self.release(output)
        }
    }
}

fn malformed() -> LogError {
    LogError::new(
        codes::RECORD_JSON,
        "the export of spans is cut off or is not valid JSON; check it with `jq empty FILE`",
    )
}
