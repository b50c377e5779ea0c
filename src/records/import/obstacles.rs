//! Detects a value of the wrong shape along a mapped path, such as a saved event stream where an object is expected.
//!
//! The contents of such a value are unknown, so the call can't count as granted.

use super::log_line::{LoggedField, unquoted};
use super::paths::{children, select, step};

/// Text that a path would have to enter, but that is not JSON.
pub(crate) struct Text<'a> {
    pub(crate) text: &'a str,
    /// The part of the path that lies inside it.
    pub(crate) rest: &'a str,
}

/// Returns whether a text starts like a printed object, cut-off JSON or an event stream, rather than like prose.
pub(crate) fn is_serialized(text: &str) -> bool {
    let start = text.trim_start_matches(|letter: char| letter == '[' || letter.is_whitespace());
    let word = start.split_whitespace().next().unwrap_or_default();
    word.contains(['{', '=']) || word.starts_with("data:") || word.starts_with("event:")
}

/// Returns whether a line that is not a JSON object seems to have been one.
pub(crate) fn is_damaged(line: &str) -> bool {
    line.contains("{\"") || line.ends_with('}')
}

/// Returns whether a value along a path has the wrong shape. For a string that is not JSON, `counts` decides.
pub(crate) fn has_wrong_shape(
    fields: &[LoggedField<'_>],
    path: &str,
    counts: &dyn Fn(Text<'_>) -> bool,
) -> bool {
    fields.iter().any(|field| match step(path, &field.name) {
        None | Some("") => false,
        Some(rest) => has_wrong_shape_in(field.value, rest, counts),
    })
}

/// As [`has_wrong_shape`], for a path that starts inside a JSON value.
pub(crate) fn has_wrong_shape_in(
    json: &str,
    path: &str,
    counts: &dyn Fn(Text<'_>) -> bool,
) -> bool {
    let text = unquoted(json);
    let text = text.trim();
    let Some(fields) = children(text) else {
        let is_text = json.starts_with('"') && !text.is_empty();
        return is_text && counts(Text { text, rest: path });
    };

    let is_list = text.starts_with('[');
    let expects_list = path.starts_with(|letter: char| letter == '*' || letter.is_ascii_digit());
    if is_list && !expects_list {
        return fields.iter().any(|item| {
            let item_text = unquoted(item.value);
            match children(item_text.trim()) {
                Some(inner) => !select(&inner, path).is_empty(),
                None => has_wrong_shape_in(item.value, path, counts),
            }
        });
    }

    // A single object in place of a list is the wrong shape, unless it is inside a string, where it may just be a
    // model's answer.
    if json.starts_with('{')
        && let Some(rest) = path.strip_prefix("*.")
        && !select(&fields, rest).is_empty()
    {
        return true;
    }
    has_wrong_shape(&fields, path, counts)
}
