//! The `pattern` of a mapping, which turns a line of text into a row.
//!
//! Each named group becomes a field, so every other entry reads a text log as it reads JSON. The `regex` crate takes
//! time in proportion to the line, whatever the pattern.

use regex::{Regex, RegexBuilder};
use serde_json::Value;

use crate::records::import::log_line::{fields_of, unquoted};
use crate::records::import::row::time::WRAPPER_TIME;

/// Limits the compiled pattern, because the matching time per byte grows with its size.
const MAX_COMPILED_BYTES: usize = 2 << 20;

#[derive(Clone)]
pub(crate) struct Pattern(Regex);

impl Pattern {
    /// Compiles a pattern, or returns a message that says what is wrong with it.
    pub(super) fn new(text: &str) -> Result<Self, String> {
        let built = RegexBuilder::new(text)
            .size_limit(MAX_COMPILED_BYTES)
            .build();
        let regex = built.map_err(|error| {
            // The lines above the cause only repeat the pattern.
            let message = error.to_string();
            let cause = message.lines().last().unwrap_or_default();
            format!(
                "the pattern can't be used: {}",
                cause.trim_start_matches("error: ")
            )
        })?;

        if regex.capture_names().flatten().next().is_none() {
            return Err(
                r"the pattern needs a named group for each field, such as (?<model>\S+)".to_owned(),
            );
        }
        Ok(Self(regex))
    }

    /// Returns a line's groups as a JSON object, or `None` if the line does not match.
    pub(crate) fn row_of(&self, line: &str) -> Option<String> {
        let mut fields = Vec::new();
        let mut text = line.into();
        // A container's line of text arrives with the time that its runtime logged.
        if let Some([time, output]) = fields_of(line).as_deref()
            && time.name == WRAPPER_TIME
        {
            fields.push(format!("{}:{}", time.quoted, time.value));
            text = unquoted(output.value);
        }

        // `\w` must not stop at a letter that could not be decoded. The stand-in is a letter of the same length.
        let has_lost_letters = text.contains(char::REPLACEMENT_CHARACTER);
        let letters =
            has_lost_letters.then(|| text.replace(char::REPLACEMENT_CHARACTER, "\u{1e9e}"));
        let groups = self.0.captures(letters.as_deref().unwrap_or(&text))?;
        for name in self.0.capture_names().flatten() {
            let found = groups.name(name).and_then(|group| text.get(group.range()));
            let value = match found.map(str::trim) {
                Some(object) if fields_of(object).is_some() => object.to_owned(),
                other => Value::from(other).to_string(),
            };
            fields.push(format!("{}:{value}", Value::from(name)));
        }
        Some(format!("{{{}}}", fields.join(",")))
    }
}
