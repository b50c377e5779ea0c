//! Logs with one row per line, which Docker or a CRI runtime may have wrapped and split.

use std::borrow::Cow;

use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;

use crate::decoder::{Output, Tolerance};
use crate::spans::export::{Export, STREAMED_BYTES, is_export};
use crate::text::{as_str, trim, without_joined_mark};
use crate::{Format, LogError, MAX_ROW_BYTES, Result};

#[derive(Default)]
pub(crate) struct Lines {
    unfinished: Vec<u8>,
    long: Option<LongLine>,
    /// For standard output and standard error: the time of a split line, and its pieces so far.
    pieces: [(String, Vec<u8>); 2],
}

/// A line that is not kept in memory.
enum LongLine {
    Export(Export),
    Skipped,
}

/// A piece of a container's output.
pub(crate) struct Piece<'a> {
    time: &'a str,
    stream: usize,
    bytes: Cow<'a, [u8]>,
    ends_line: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct DockerLine<'a> {
    log: String,
    stream: &'a str,
    time: &'a str,
    #[serde(rename = "attrs")]
    _attributes: Option<IgnoredAny>,
}

impl<'a> Piece<'a> {
    /// Parses a Docker or CRI line.
    pub(crate) fn read(line: &'a [u8]) -> Option<Self> {
        let stream = |name: &[u8]| {
            [b"stdout", b"stderr"]
                .iter()
                .position(|known| *known == name)
        };
        if [&b"{\"log\""[..], b"{\"stream\"", b"{\"attrs\""]
            .iter()
            .any(|start| line.starts_with(start))
        {
            let line: DockerLine<'a> = serde_json::from_slice(line).ok()?;
            return Some(Self {
                time: line.time,
                stream: stream(line.stream.as_bytes())?,
                ends_line: line.log.ends_with('\n'),
                bytes: line.log.into_bytes().into(),
            });
        }

        if !line.first()?.is_ascii_digit() || line.get(10) != Some(&b'T') {
            return None;
        }
        let mut parts = line.splitn(4, |byte| *byte == b' ');
        Some(Self {
            time: str::from_utf8(parts.next()?).ok()?,
            stream: stream(parts.next()?)?,
            ends_line: parts.next().filter(|tag| matches!(*tag, b"F" | b"P"))? == b"F",
            bytes: parts.next().unwrap_or_default().into(),
        })
    }
}

impl Lines {
    pub(crate) fn is_within_line(&self) -> bool {
        !self.unfinished.is_empty()
            || self.long.is_some()
            || self.pieces.iter().any(|(_, bytes)| !bytes.is_empty())
    }

    pub(crate) fn push(&mut self, input: &[u8], is_last: bool, output: &mut Output<'_>) -> Result {
        let mut start = 0;
        for end in memchr::memchr_iter(b'\n', input) {
            let line = &input[std::mem::replace(&mut start, end + 1)..end];
            if self.unfinished.is_empty() && self.long.is_none() && line.len() <= STREAMED_BYTES {
                self.line(line, output)?;
            } else {
                self.extend(line, output)?;
                self.end_line(output)?;
            }
        }
        self.extend(&input[start..], output)?;
        if is_last {
            self.end_line(output)?;
            (0..2).try_for_each(|stream| self.unwrap(stream, output))?;
        }
        Ok(())
    }

    fn extend(&mut self, bytes: &[u8], output: &mut Output<'_>) -> Result {
        self.unfinished.extend_from_slice(bytes);
        let is_long = self.long.is_none() && self.unfinished.len() > STREAMED_BYTES;
        if is_long && output.format != Format::Lines && is_export(&self.unfinished) {
            self.long = Some(LongLine::Export(Export::default()));
        }
        let read = match &mut self.long {
            Some(LongLine::Export(export)) => export.push(&self.unfinished, output),
            Some(LongLine::Skipped) => Ok(()),
            None => LogError::check_row_length(self.unfinished.len()),
        };
        if let Err(error) = read {
            output.skip(error)?;
            (self.long, self.unfinished) = (Some(LongLine::Skipped), Vec::new());
        }
        if self.long.is_some() {
            self.unfinished.clear();
        }
        Ok(())
    }

    fn end_line(&mut self, output: &mut Output<'_>) -> Result {
        match self.long.take() {
            Some(LongLine::Export(export)) => export
                .finish(&[], output)
                .or_else(|error| output.skip(error)),
            Some(LongLine::Skipped) => Ok(()),
            None => {
                let line = std::mem::take(&mut self.unfinished);
                self.line(&line, output)
            }
        }
    }

    fn line(&mut self, line: &[u8], output: &mut Output<'_>) -> Result {
        let line = without_joined_mark(line.strip_suffix(b"\r").unwrap_or(line));
        if output.format == Format::Lines {
            return output.raw(line.trim_ascii());
        }
        let Some(piece) = Piece::read(line) else {
            return output.row(as_str(line.trim_ascii())?);
        };

        output.notes.is_reshaped = true;
        let (time, bytes) = &mut self.pieces[piece.stream];
        if bytes.is_empty() {
            piece.time.clone_into(time);
        }
        if bytes.len() <= MAX_ROW_BYTES {
            bytes.extend_from_slice(&piece.bytes);
        }

        if let Err(error) = LogError::check_row_length(bytes.len()) {
            if piece.ends_line || output.tolerance == Tolerance::Strict {
                *bytes = Vec::new();
                output.skip(error)?;
            }
            return Ok(());
        }

        if piece.ends_line {
            self.unwrap(piece.stream, output)
        } else {
            Ok(())
        }
    }

    /// Emits a container's line, with the wrapper's time in case the line has none.
    fn unwrap(&mut self, stream: usize, output: &mut Output<'_>) -> Result {
        let (time, bytes) = std::mem::take(&mut self.pieces[stream]);
        let time = Value::from(time);
        for line in as_str(&bytes)?
            .lines()
            .map(trim)
            .filter(|line| !line.is_empty())
        {
            output.row(&match line
                .strip_prefix('{')
                .filter(|fields| fields.trim_start().starts_with('"'))
            {
                Some(fields) => format!("{{\"althing.time\":{time},{fields}"),
                None => format!(
                    "{{\"althing.time\":{time},\"output\":{}}}",
                    Value::from(line)
                ),
            })?;
        }
        Ok(())
    }
}
