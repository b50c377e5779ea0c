//! Tells a log's format from its first bytes.

use std::path::Path;
use std::str::FromStr;

use althing::records::Preset;
use serde::de::IgnoredAny;

use crate::codes;
use crate::csv::{Dialect, MAX_SAMPLE_BYTES};
use crate::documents::{Frame, Object};
use crate::lines::Piece;
use crate::spans::export::is_export;
use crate::text::{as_str, refuse_binary, refuse_unmarked};
use crate::{LogError, Result};

/// Detection waits for at most this much input, or for the end of a longer first line.
pub(crate) const SAMPLE_BYTES: usize = 64 << 10;

/// How a log is split into rows.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Format {
    /// Detect the format from the content.
    #[default]
    Auto,
    /// JSON Lines or plain text, with or without Docker or CRI wrappers.
    JsonLines,
    /// A JSON array, indented objects or a pandas frame.
    Json,
    /// A table with a header, separated by commas, semicolons, tabs or bars.
    Csv,
    /// Every line is a row, whatever it holds. Nothing is unwrapped.
    Lines,
}

impl FromStr for Format {
    type Err = LogError;

    fn from_str(text: &str) -> Result<Self> {
        match text {
            "auto" => Ok(Self::Auto),
            "jsonl" | "ndjson" => Ok(Self::JsonLines),
            "json" => Ok(Self::Json),
            "csv" | "tsv" => Ok(Self::Csv),
            "lines" => Ok(Self::Lines),
            _ => Err(LogError::new(
                "record.format",
                "expected auto, jsonl, json, csv, tsv or lines",
            )),
        }
    }
}

impl Format {
    /// Returns the preset to use if none is named. Literal lines get none, so they are never read as a platform's log.
    #[must_use]
    pub const fn default_preset(self) -> Preset {
        if matches!(self, Self::Lines) {
            Preset::None
        } else {
            Preset::Auto
        }
    }

    /// Returns whether a stream in this format is live output, whose doubtful rows are marked instead of refused.
    pub(crate) const fn is_live(self) -> bool {
        matches!(self, Self::JsonLines | Self::Lines)
    }
}

/// Whether more input follows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Flow {
    More,
    /// No more input for now, so decide with what has arrived.
    Idle,
    End,
}

/// Where input comes from. A file's name affects detection only if its content is ambiguous.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Origin {
    Stream,
    File,
    TableFile,
}

impl Origin {
    pub(crate) fn of(path: &Path) -> Self {
        let name = path
            .file_name()
            .unwrap_or_default()
            .to_string_lossy()
            .to_lowercase();
        if name
            .split('.')
            .skip(1)
            .any(|part| matches!(part, "csv" | "tsv"))
        {
            Self::TableFile
        } else {
            Self::File
        }
    }
}

pub(crate) enum Shape {
    Lines,
    Documents,
    Table(Dialect),
}

/// JSON with other text around it, as it is copied from a notebook or a chat. If it is a document with many rows, then
/// reading its lines as plain text would judge every call as one of the default subject.
struct Quoted {
    json: String,
    /// The number of the first line of that other text.
    line: usize,
}

impl Quoted {
    /// Finds JSON among comments and Markdown fences. In `is_plain_text`, a frame may also be below any other text.
    fn find(text: &str, is_plain_text: bool) -> Option<Self> {
        let lines = Vec::from_iter(text.split_inclusive('\n'));
        let is_filled = |line: &&str| !line.trim().is_empty();
        let is_json = |line: &&str| {
            let line = line.trim_start();
            line.starts_with('{') || opens_list(line.as_bytes())
        };
        let (above, rest) = lines.split_at(lines.iter().position(is_json)?);
        let length = rest.iter().position(|line| is_remark(line));
        let json = rest[..length.unwrap_or(rest.len())].concat();

        // A service may print indented JSON among its messages, and a cell of a table may hold some.
        let is_frame = is_plain_text && json.contains("\"columns\"");
        let has_prose = above.iter().any(|line| is_filled(line) && !is_remark(line));
        if has_prose && !is_frame {
            return None;
        }
        let line = match above.iter().position(is_filled) {
            Some(index) => index + 1,
            None => above.len() + length? + 1,
        };
        Some(Self { json, line })
    }

    fn refusal(&self) -> LogError {
        let message = format!(
            "line {} is not part of the JSON document beside it; remove any comments and Markdown fences, or pass \
             --format jsonl if each line is one call",
            self.line
        );
        LogError::new(codes::RECORD_JSON, message)
    }
}

/// Returns whether a line is a comment or a Markdown fence.
fn is_remark(line: &str) -> bool {
    let marks = ["#", "//", "/*", "--", "<!--", "```", "~~~"];
    marks.iter().any(|mark| line.trim_start().starts_with(mark))
}

/// Returns whether text starts like a list of rows, unlike `[INFO]`.
fn opens_list(text: &[u8]) -> bool {
    text.strip_prefix(b"[")
        .is_some_and(|rest| matches!(rest.trim_ascii_start(), [] | [b'{' | b'[' | b']', ..]))
}

pub(crate) struct Sample<'a> {
    pub(crate) bytes: &'a [u8],
    pub(crate) flow: Flow,
    pub(crate) origin: Origin,
    pub(crate) is_followed: bool,
    pub(crate) is_known: &'a dyn Fn(&str) -> bool,
}

impl Sample<'_> {
    /// Detects how the sample is split into rows. Returns `None` if more input is needed.
    pub(crate) fn shape(&self, format: Format) -> Result<Option<Shape>> {
        if format == Format::Lines {
            refuse_unmarked(self.bytes)?;
            return Ok(Some(Shape::Lines));
        }
        // A later line of a followed log may be anything, and must not keep its follower from starting again.
        let first_line = self.bytes.split_inclusive(|byte| *byte == b'\n').next();
        match first_line {
            Some(line) if self.is_followed => refuse_binary(line)?,
            _ => refuse_binary(self.bytes)?,
        }

        let shape = self.plain_shape(format)?;
        if format != Format::Auto || matches!(shape, Some(Shape::Documents)) {
            return Ok(shape);
        }
        let Some(quoted) = Quoted::find(as_str(self.bytes)?, matches!(shape, Some(Shape::Lines)))
        else {
            return Ok(shape);
        };
        let inner = Sample {
            bytes: quoted.json.as_bytes(),
            ..*self
        };
        match inner.plain_shape(format)? {
            None => Ok(None),
            Some(Shape::Documents) => Err(quoted.refusal()),
            Some(_) => Ok(shape),
        }
    }

    fn plain_shape(&self, format: Format) -> Result<Option<Shape>> {
        let text = self.bytes.trim_ascii_start();
        let (line, rest) = text.split_at(memchr::memchr(b'\n', text).unwrap_or(text.len()));
        let is_whole = !rest.is_empty() || self.flow == Flow::End;
        let is_alone = rest.trim_ascii().is_empty();
        let opens_list = opens_list(text);

        Ok(match format {
            _ if text.is_empty() => (self.flow == Flow::End).then_some(Shape::Lines),
            Format::JsonLines => Some(Shape::Lines),
            Format::Json => Some(Shape::Documents),
            Format::Csv => self.table(true)?,
            _ if opens_list && !is_whole => {
                (self.is_full() && !text.starts_with(b"[[")).then_some(Shape::Documents)
            }
            _ if opens_list => Some(self.list(as_str(line)?, is_alone)),
            _ if !text.starts_with(b"{") => self.table(false)?,
            _ if is_whole => self.object(as_str(line)?, is_alone)?,
            _ => (self.is_full() && is_export(text)).then_some(Shape::Lines),
        })
    }

    const fn is_full(&self) -> bool {
        self.bytes.len() >= SAMPLE_BYTES
    }

    /// A list on one line is either the whole log or one prediction's scores.
    fn list(&self, line: &str, is_alone: bool) -> Shape {
        let plain = line.replace("NaN", "0").replace("Infinity", "0");
        let first = serde_json::Deserializer::from_str(&plain[1..])
            .into_iter::<Object<'_>>()
            .next();
        let has_known =
            matches!(first, Some(Ok(row)) if row.keys().any(|name| (self.is_known)(name)));
        let is_log = match serde_json::from_str::<IgnoredAny>(&plain) {
            Ok(_) => is_alone && self.origin != Origin::Stream,
            Err(error) => error.is_eof(),
        };
        if has_known || is_log {
            Shape::Documents
        } else {
            Shape::Lines
        }
    }

    fn object(&self, line: &str, is_alone: bool) -> Result<Option<Shape>> {
        if line.contains("\"org.kubeflow.serving.inference.request\"") {
            return Err(LogError::unreadable(
                "KServe logs each request and its response separately; keep the responses with \
                 `jq -c 'select(.type | endswith(\"response\"))'` and pass --request id --model inferenceservicename",
            ));
        }

        if serde_json::from_str::<IgnoredAny>(line).is_err() {
            // Either objects that are not one per line, or a broken first line.
            let text = as_str(self.bytes)?;
            let mut values = serde_json::Deserializer::from_str(text).into_iter::<IgnoredAny>();
            let is_document = line.trim() == "{"
                || matches!(values.next(), Some(Ok(_)))
                    && matches!(
                        text.as_bytes()[values.byte_offset()..].trim_ascii_start(),
                        [] | [b'{' | b',', ..]
                    );
            return Ok(Some(if is_document {
                Shape::Documents
            } else {
                Shape::Lines
            }));
        }

        let may_be_frame = is_alone && line.trim_end().trim_end_matches('}').contains([']', '}']);
        let frame = may_be_frame
            .then(|| Frame::read(line, self.is_known))
            .flatten();
        let is_frame = frame
            .is_some_and(|frame| self.origin != Origin::Stream || frame.has_column(self.is_known));
        Ok(match (is_frame, self.flow) {
            (true, Flow::End) => Some(Shape::Documents),
            (true, Flow::More) => None,
            _ => Some(Shape::Lines),
        })
    }

    fn table(&self, is_forced: bool) -> Result<Option<Shape>> {
        let is_final = self.flow == Flow::End || self.is_full();
        let mut sample = self.bytes[..self.bytes.len().min(MAX_SAMPLE_BYTES)].to_vec();
        sample.extend((self.flow == Flow::End).then_some(b'\n'));

        // A service often prints a banner before its first JSON line.
        let is_log_line = |line: &[u8]| {
            Piece::read(line).is_some()
                || serde_json::from_slice::<Object<'_>>(line).is_ok_and(|row| !row.is_empty())
        };
        if !is_forced
            && sample
                .split(|byte| *byte == b'\n')
                .take(50)
                .any(is_log_line)
        {
            return Ok(Some(Shape::Lines));
        }

        if !is_final && (self.flow == Flow::More || !sample.contains(&b'\n')) {
            return Ok(None);
        }

        let is_expected = is_forced || self.origin == Origin::TableFile;
        Ok(match Dialect::guess(&sample, self.is_known) {
            Some(dialect) if dialect.known > 1 || dialect.is_regular || is_expected && is_final => {
                Some(Shape::Table(dialect))
            }
            Some(dialect)
                if !is_final
                    && dialect.known > 0
                    && dialect.header.len() > 1
                    && self.bytes.trim_ascii().iter().all(|byte| *byte != b'\n') =>
            {
                None
            }
            _ if !is_expected => Some(Shape::Lines),
            _ if !is_final => None,
            _ => {
                return Err(LogError::new(
                    codes::RECORD_CSV,
                    "the table has no header; add a row of column names, or pass --format lines",
                ));
            }
        })
    }
}
