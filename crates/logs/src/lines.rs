//! Logs with one row per line, which Docker or a CRI runtime may have wrapped and split.

use std::borrow::Cow;

use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;

use crate::decoder::Output;
use crate::text::without_bom;
use crate::{Format, LogError, Result};

#[derive(Default)]
pub(crate) struct Lines {
    unfinished: Vec<u8>,
    /// The time and the pieces so far of a split line, for standard output and standard error.
    pieces: [(String, Vec<u8>); 2],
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
    /// Works on bytes, because a runtime may split a line within a character.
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
        !self.unfinished.is_empty() || self.pieces.iter().any(|(_, bytes)| !bytes.is_empty())
    }

    pub(crate) fn push(&mut self, input: &[u8], is_last: bool, output: &mut Output<'_>) -> Result {
        let mut start = 0;
        for end in memchr::memchr_iter(b'\n', input) {
            let line = &input[std::mem::replace(&mut start, end + 1)..end];
            if self.unfinished.is_empty() {
                self.line(line, output)?;
            } else {
                let mut whole = std::mem::take(&mut self.unfinished);
                whole.extend_from_slice(line);
                self.line(&whole, output)?;
            }
        }
        self.unfinished.extend_from_slice(&input[start..]);
        LogError::check_row_length(self.unfinished.len())?;
        if is_last {
            let line = std::mem::take(&mut self.unfinished);
            self.line(&line, output)?;
            (0..2).try_for_each(|stream| self.unwrap(stream, output))?;
        }
        Ok(())
    }

    fn line(&mut self, line: &[u8], output: &mut Output<'_>) -> Result {
        let line = without_bom(line.strip_suffix(b"\r").unwrap_or(line));
        if output.format == Format::Lines {
            return output.raw(line.trim_ascii());
        }
        let Some(piece) = Piece::read(line) else {
            let text = output.repair(line.trim_ascii());
            return output.row(&text);
        };
        output.notes.is_reshaped = true;
        let (time, bytes) = &mut self.pieces[piece.stream];
        if bytes.is_empty() {
            piece.time.clone_into(time);
        }
        bytes.extend_from_slice(&piece.bytes);
        LogError::check_row_length(bytes.len())?;
        if piece.ends_line {
            self.unwrap(piece.stream, output)
        } else {
            Ok(())
        }
    }

    /// Emits a container's line, with the wrapper's time in case the line has none.
    fn unwrap(&mut self, stream: usize, output: &mut Output<'_>) -> Result {
        let (time, bytes) = std::mem::take(&mut self.pieces[stream]);
        let (time, text) = (Value::from(time), output.repair(&bytes));
        for line in text.lines().map(str::trim).filter(|line| !line.is_empty()) {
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
