//! Replaces text by its hash in rows that no mapping describes (REC-2).
//!
//! Any string may be a prompt, a mail address or an API key, and the chain keeps it forever. A field is hashed whole,
//! as an `input` is, so that the same hash finds it.

use std::borrow::Cow;

use serde::de::IgnoredAny;

use super::log_line::{LoggedField, fields_of};
use super::paths::{is_named, write_object};
use crate::values::digest::Digest;

/// Fields that usually hold what the model or tool returned.
///
/// No word alone makes a name count, because a `lab_result` or a `security_answer` is an input.
const OUTPUT_NAMES: [&str; 17] = [
    "output",
    "outputs",
    "output_text",
    "model_output",
    "generated_text",
    "result",
    "results",
    "response",
    "answer",
    "completion",
    "choices",
    "prediction",
    "predictions",
    "predicted_class",
    "predicted_label",
    "label",
    "decision",
];

/// The fields in which a logged response has its cookies, or repeats its request.
const ECHO_NAMES: [&str; 4] = ["headers", "request", "prompt", "messages"];

pub(crate) fn is_output(name: &str) -> bool {
    is_named(name, &OUTPUT_NAMES)
}

/// Returns an output's JSON value as it is stored: with the text in its headers and its request replaced.
pub(crate) fn without_echoes(output: &str) -> Cow<'_, str> {
    let fields = fields_of(output).unwrap_or_default();
    let is_echo = |field: &LoggedField<'_>| is_named(&field.name, &ECHO_NAMES);
    if !fields.iter().any(is_echo) {
        return Cow::Borrowed(output);
    }

    let stored = fields.iter().map(|field| match is_echo(field) {
        true => (field.quoted, without_text(field.value)),
        false => (field.quoted, Cow::Borrowed(field.value)),
    });
    let mut json = String::new();
    write_object(stored, &mut json);
    Cow::Owned(json)
}

/// Returns a JSON value as it is stored: unchanged if it has no text, and otherwise as `"sha256:…"`.
#[inline]
pub(crate) fn without_text(value: &str) -> Cow<'_, str> {
    if has_text(value) && hash_in(value).is_none() {
        return Cow::Owned(hashed(value));
    }
    Cow::Borrowed(value)
}

/// As [`without_text`], for a line without fields, which need not be JSON.
pub(crate) fn line_without_text(line: &str) -> Cow<'_, str> {
    match serde_json::from_str::<IgnoredAny>(line) {
        Ok(_) => without_text(line),
        Err(_) => Cow::Owned(hashed(line)),
    }
}

fn hashed(text: &str) -> String {
    format!("\"sha256:{}\"", Digest::of(text.as_bytes()))
}

/// Returns the hash in a JSON value that [`without_text`] has replaced.
pub(crate) fn hash_in(value: &str) -> Option<Digest> {
    let digits = value.strip_prefix("\"sha256:")?.strip_suffix('"')?;
    digits.parse().ok()
}

/// Passes an output to `see` in parts that are the same whichever of its fields were hashed. A call then still matches
/// the record in which an earlier release, or a mapping, kept its text.
pub(crate) fn comparable_parts(output: &str, mut see: impl FnMut(&str)) {
    let Some(fields) = fields_of(output) else {
        return see(&without_text(output));
    };
    for field in fields {
        see(field.quoted);
        if is_output(&field.name) {
            see(&without_text(&without_echoes(field.value)));
        } else {
            see(&without_text(field.value));
        }
    }
}

/// Returns whether a JSON value has a string that is neither empty nor the name of a field.
#[inline]
pub(crate) fn has_text(value: &str) -> bool {
    match value.as_bytes() {
        [b'{' | b'[', ..] => has_nested_text(value),
        [b'"', _, _, ..] => true,
        _ => false,
    }
}

/// Returns whether a JSON string is a table's way to write a truth value, a fraction or a list of numbers. A row keeps
/// those as strings, because saved positions hash it. Digits alone may be an id or a phone number.
pub(crate) fn is_quoted_figure(value: &str) -> bool {
    let Some(text) = value.strip_prefix('"').and_then(|it| it.strip_suffix('"')) else {
        return false;
    };
    if text.starts_with('[') {
        return !text.contains('"') && serde_json::from_str::<IgnoredAny>(text).is_ok();
    }
    let is_fraction = || {
        let has_mark = ["e-", "e+", "E-", "E+", ".", ","].map(|mark| text.contains(mark));
        has_mark.contains(&true) && text.replacen(',', ".", 1).parse::<f64>().is_ok()
    };
    text.eq_ignore_ascii_case("true")
        || text.eq_ignore_ascii_case("false")
        || text.starts_with(|first: char| first == '-' || first.is_ascii_digit()) && is_fraction()
}

fn has_nested_text(value: &str) -> bool {
    let mut bytes = value.bytes();
    while bytes.any(|byte| byte == b'"') {
        let mut is_empty = true;
        while let Some(byte) = bytes.next()
            && byte != b'"'
        {
            is_empty = false;
            if byte == b'\\' {
                bytes.next();
            }
        }
        let next = bytes.find(|byte| !byte.is_ascii_whitespace());
        if !is_empty && next != Some(b':') {
            return true;
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_figure_in_quotes_is_not_text_but_an_id_is() {
        let is_figure = |text| is_quoted_figure(&format!("\"{text}\""));
        for text in "9.1e-05|1E+07|-1,5e-3|5.000|True|FALSE|[0.1, 0.9]".split('|') {
            assert!(is_figure(text), "{text}");
        }
        for text in r#"007|4711|123e4567|10.0.0.1|1.2.1980|inf|Truely|[\"a\"]|[Anna]"#.split('|') {
            assert!(!is_figure(text), "{text}");
        }
    }

    #[test]
    fn only_values_with_a_string_or_lines_of_text_are_hashed() {
        for (value, is_hashed) in [
            ("0.93", false),
            ("[1e-3, true, null]", false),
            (r#"{"refund": 0.91, "a \"b\"" : {"": ""}}"#, false),
            (r#""sk-1""#, true),
            (r#""1""#, true),
            ("\"\"", false),
            (r#"{"a\\":"b"}"#, true),
            (r#"[1, {"to": ["eva@example.org"]}]"#, true),
            (r#"["a\": 1"]"#, true),
            (r#""sha256:Anna""#, true),
            ("Anna has sepsis", true),
            ("078-05-1120", true),
        ] {
            let stored = line_without_text(value);
            let expected = is_hashed.then(|| Digest::of(value.as_bytes()));
            assert_eq!(hash_in(&stored), expected, "{value}");
            assert_eq!(stored == value, !is_hashed, "{value}");
            assert_eq!(without_text(&stored), stored, "{value}");
        }
    }
}
