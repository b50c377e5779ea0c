//! Splits a log into lines, and a line into its JSON fields. Values stay raw text, so that a record keeps them as
//! logged.

use std::borrow::Cow;
use std::fmt;

use serde::de::{Deserializer as _, MapAccess, Visitor};
use serde_json::value::RawValue;

use crate::values::digest::Digest;

/// The non-empty lines of a log, without surrounding white space or a byte order mark. Bytes that are not UTF-8 are
/// replaced by U+FFFD; only a line with such bytes is `Cow::Owned`.
pub(crate) fn lines_of(log: &[u8]) -> impl Iterator<Item = Cow<'_, str>> {
    let mut start = 0;
    let ends = memchr::memchr_iter(b'\n', log).chain([log.len()]);
    ends.filter_map(move |end| {
        let line = log.get(std::mem::replace(&mut start, end + 1)..end)?;
        let line = line
            .strip_prefix("\u{feff}".as_bytes())
            .unwrap_or(line)
            .trim_ascii();

        match str::from_utf8(line) {
            Ok("") => None,
            Ok(line) => Some(Cow::Borrowed(line)),
            Err(_) => Some(String::from_utf8_lossy(line)),
        }
    })
}

pub(crate) struct LoggedField<'a> {
    pub(crate) name: Cow<'a, str>,
    /// The name and the value as raw JSON from the line.
    pub(crate) quoted: &'a str,
    pub(crate) value: &'a str,
}

/// Parses the fields of `plain`, and returns the slices at the same offsets of `text`. `plain` is `text`, or a copy of
/// the same length with `NaN` and `Infinity` replaced.
struct FieldsOf<'a, 'p> {
    text: &'a str,
    plain: &'p str,
}

impl<'a, 'p> Visitor<'p> for FieldsOf<'a, 'p> {
    type Value = Vec<LoggedField<'a>>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'p>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut members = Vec::with_capacity(12);
        while let Some((name, value)) = map.next_entry()? {
            let [quoted, value] =
                [name, value].map(|it: &RawValue| original(it.get(), self.plain, self.text));
            members.push(LoggedField {
                name: unquoted(quoted),
                quoted,
                value,
            });
        }
        Ok(members)
    }
}

/// The slice of `text` at the offsets that `part`, a slice of `plain`, has in `plain`.
pub(crate) fn original<'a>(part: &str, plain: &str, text: &'a str) -> &'a str {
    let start = part.as_ptr().addr() - plain.as_ptr().addr();
    text.get(start..start + part.len()).unwrap_or_default()
}

/// Returns the fields of a JSON object in order, with duplicates. Python's `NaN` and `Infinity` count as numbers.
pub(crate) fn fields_of(text: &str) -> Option<Vec<LoggedField<'_>>> {
    let read = |plain: &str| {
        let mut json = serde_json::Deserializer::from_str(plain);
        let members = json.deserialize_map(FieldsOf { text, plain }).ok()?;
        json.end().is_ok().then_some(members)
    };
    text.starts_with('{')
        .then(|| read(text).or_else(|| read(&with_plain_numbers(text))))?
}

/// Returns whether JSON has more than `limit` levels.
pub(crate) fn is_nested_deeper(json: &str, limit: usize) -> bool {
    if json.len() <= 2 * limit
        || memchr::memchr2_iter(b'{', b'[', json.as_bytes())
            .nth(limit)
            .is_none()
    {
        return false;
    }

    let (mut bytes, mut depth, mut is_string) = (json.bytes(), 0, false);
    while let Some(byte) = bytes.next().filter(|_| depth <= limit) {
        match byte {
            b'\\' => _ = bytes.next(),
            b'"' => is_string = !is_string,
            b'{' | b'[' if !is_string => depth += 1,
            b'}' | b']' if !is_string => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    depth > limit
}

/// Decodes a JSON string, and returns any other JSON value unchanged.
pub(crate) fn unquoted(value: &str) -> Cow<'_, str> {
    match value.strip_prefix('"').and_then(|it| it.strip_suffix('"')) {
        Some(plain) if !plain.as_bytes().contains(&b'\\') => plain.into(),
        Some(_) => serde_json::from_str(value).map_or(value.into(), Cow::Owned),
        None => value.into(),
    }
}

/// Returns a name or id unchanged, or its hash if it is longer than 1 KiB.
pub(crate) fn short(text: Cow<'_, str>) -> Cow<'_, str> {
    if text.len() <= 1_024 {
        return text;
    }
    format!("sha256:{}", Digest::of(text.as_bytes())).into()
}

/// The deepest level of objects that [`flat`] flattens.
const MAX_DEPTH: usize = 8;

/// The longest name of an object that is flattened, in bytes. The limit exists because each column repeats that name.
const LONGEST_PREFIX: usize = 256;

/// Flattens JSON into named values, for use as columns. Nested fields get names such as `output.scores.refund`.
#[must_use]
pub fn flat(name: &str, text: &str) -> Vec<(String, String)> {
    let (mut values, mut objects) = (Vec::new(), vec![(name.to_owned(), text, 0)]);
    while let Some((name, text, depth)) = objects.pop() {
        let members = fields_of(text).unwrap_or_default();
        if members.is_empty() || depth == MAX_DEPTH || name.len() > LONGEST_PREFIX {
            let value = unquoted(text).into_owned();
            values.push((name, value));
            continue;
        }
        let dot = if name.is_empty() { "" } else { "." };
        let members = members.into_iter().rev();
        objects.extend(members.map(|it| (format!("{name}{dot}{}", it.name), it.value, depth + 1)));
    }
    values
}

/// The text with a number of the same length in place of each `NaN` and `Infinity` outside strings.
pub(crate) fn with_plain_numbers(text: &str) -> Cow<'_, str> {
    const UNUSUAL: [(&str, &str); 2] = [("NaN", "0.0"), ("Infinity", "0.000000")];
    if !UNUSUAL.iter().any(|(name, _)| text.contains(name)) {
        return Cow::Borrowed(text);
    }

    let mut plain = String::with_capacity(text.len());
    let (mut rest, mut is_string) = (text, false);
    while let Some(next) = rest.chars().next() {
        let found = UNUSUAL
            .iter()
            .find(|(name, _)| !is_string && rest.starts_with(name));
        let length = match (found, next) {
            (Some((name, number)), _) => {
                plain.push_str(number);
                name.len()
            }
            (None, '\\') if is_string => {
                let escaped = rest.chars().take(2).map(char::len_utf8).sum();
                plain.extend(rest.get(..escaped));
                escaped
            }
            (None, next) => {
                is_string ^= next == '"';
                plain.push(next);
                next.len_utf8()
            }
        };
        rest = rest.get(length..).unwrap_or_default();
    }
    Cow::Owned(plain)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::{LogMember, LogOptions, RecordKind};
    use crate::values::time::Timestamp;

    #[test]
    fn extracting_a_field_leaves_the_rest_of_the_line_unchanged() {
        #[rustfmt::skip]
        let cases = [
            (r#"{"r":NaN,"a\"b":[1.50,-Infinity],"\u006d":"q\u0065"}"#, "m", Some("qe"), r#"{"r":NaN,"a\"b":[1.50,-Infinity]}"#),
            (r#"{"m": null, "label": "NaN"}"#, "m", None, r#"{"m": null, "label": "NaN"}"#),
            (r#"{"m":"x","output":[0.1, 0.9]}"#, "m", Some("x"), "[0.1, 0.9]"),
            (r#"{"p":{"id":7,"age":NaN},"r":1}"#, "p.id", Some("7"), r#"{"p":{"age":NaN},"r":1}"#),
            (r#"{"p":{"id":7},"p.id":8}"#, "p.id", Some("8"), r#"{"p":{"id":7}}"#),
            (r#"{"output":{"id":7,"r":1}}"#, "output.id", Some("7"), r#"{"r":1}"#),
            (r#"{"p": [7]}"#, "p.id", None, r#"{"p": [7]}"#),
            (r#"{"m":1} and more"#, "m", None, "null"),
            (r#"{"m":1,"#, "m", None, "null"),
            ("[0.1, 0.9]", "m", None, "[0.1, 0.9]"),
        ];

        for (text, path, taken, rest) in cases {
            let options =
                LogOptions::new(RecordKind::Prediction, None).field(LogMember::Model, path);
            let shown: std::collections::BTreeMap<_, _> = options
                .preview(text.as_bytes(), Timestamp::EARLIEST)
                .into_iter()
                .collect();
            assert_eq!(shown["model"].as_deref(), taken, "{text}");
            assert_eq!(shown["output"].as_deref(), Some(rest));
        }
    }

    #[test]
    fn objects_become_columns() {
        let values = flat(
            "output",
            r#"{"a":{"b":NaN,"c":[1,{"d":2}]},"e":"x, \"y\"","f":{}}"#,
        );
        let values: Vec<_> = values
            .iter()
            .map(|(it, value)| format!("{it}={value}"))
            .collect();
        assert_eq!(
            values,
            [
                "output.a.b=NaN",
                r#"output.a.c=[1,{"d":2}]"#,
                r#"output.e=x, "y""#,
                "output.f={}"
            ]
        );

        assert_eq!(flat(&"x".repeat(257), r#"{"a":1,"b":2}"#).len(), 1);
        assert_eq!(flat("output", "0.93"), [("output".into(), "0.93".into())]);
    }
}
