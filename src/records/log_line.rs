//! Lines of logs as people have them.

use std::borrow::Cow;
use std::fmt;

use serde::de::{Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;

use crate::values::time::Timestamp;

/// A line of a log. Whatever it is can be recorded; if it is a JSON object, its members can be taken out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogLine<'a> {
    text: &'a str,
    /// The names and the raw values of its members.
    members: Vec<(String, &'a str)>,
    is_whole: bool,
}

/// The members of an object in their order, also where one is there twice.
struct Members<'a>(Vec<(String, &'a RawValue)>);

impl<'de> serde::Deserialize<'de> for Members<'de> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct InOrder;
        impl<'de> Visitor<'de> for InOrder {
            type Value = Members<'de>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an object")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
                let mut members = Vec::new();
                while let Some(member) = map.next_entry()? {
                    members.push(member);
                }
                Ok(Members(members))
            }
        }
        deserializer.deserialize_map(InOrder)
    }
}

impl<'a> LogLine<'a> {
    /// Takes a line apart. Python's `NaN` and `Infinity` are values as others.
    #[must_use]
    pub fn new(text: &'a str) -> Self {
        let text = text.trim();
        let plain = with_plain_numbers(text);
        let members = serde_json::from_str(&plain).map_or_else(
            |_| Vec::new(),
            |Members(members)| {
                // The plain text has the same places.
                let place = |value: &str| value.as_ptr() as usize - plain.as_ptr() as usize;
                let members = members.into_iter().filter_map(|(name, value)| {
                    let (start, value) = (place(value.get()), value.get());
                    Some((name, text.get(start..start + value.len())?))
                });
                members.collect()
            },
        );
        Self {
            text,
            members,
            is_whole: true,
        }
    }

    /// Takes out the first member that has one of these names and a value, and returns that as it stands.
    pub fn take(&mut self, names: &[&str]) -> Option<&'a str> {
        let wanted =
            |(name, value): &(String, &str)| names.contains(&name.as_str()) && *value != "null";
        let place = self.members.iter().position(wanted)?;
        self.is_whole = false;
        Some(self.members.remove(place).1)
    }

    /// As [`take`](Self::take), as text: a string without its quotes.
    pub fn take_text(&mut self, names: &[&str]) -> Option<String> {
        let value = self.take(names)?;
        Some(serde_json::from_str(value).unwrap_or_else(|_| value.to_owned()))
    }

    /// Takes out the time, if one of these members is one.
    pub fn take_time(&mut self, names: &[&str]) -> Option<Timestamp> {
        let is_time = |(name, value): &(String, &str)| {
            names.contains(&name.as_str()) && time(value).is_some()
        };
        let place = self.members.iter().position(is_time)?;
        self.is_whole = false;
        time(self.members.remove(place).1)
    }

    /// Whatever was not taken out, each value as it stood in the line. Of an `output` that is all that is left, the value.
    #[must_use]
    pub fn rest(&self) -> String {
        if self.is_whole {
            return self.text.to_owned();
        }
        if let [(name, value)] = self.members.as_slice()
            && name == "output"
        {
            return (*value).to_owned();
        }
        let quoted = |name: &str| serde_json::to_string(name).unwrap_or_default();
        let members = self.members.iter();
        let members: Vec<String> = members
            .map(|(name, value)| format!("{}:{value}", quoted(name)))
            .collect();
        format!("{{{}}}", members.join(","))
    }
}

/// The text of a JSON string; any other value as it stands.
pub(super) fn unquoted(value: &str) -> Cow<'_, str> {
    match value.strip_prefix('"').and_then(|it| it.strip_suffix('"')) {
        Some(plain) if !plain.as_bytes().contains(&b'\\') => plain.into(),
        Some(_) => serde_json::from_str(value).map_or(value.into(), Cow::Owned),
        None => value.into(),
    }
}

/// The deepest objects that are taken apart for a table.
const MAX_DEPTH: usize = 8;

/// The values of a text by their names. Those of objects have names such as `output.scores.refund`.
#[must_use]
pub fn flat(name: &str, text: &str) -> Vec<(String, String)> {
    let (mut values, mut objects) = (Vec::new(), vec![(name.to_owned(), text, 0)]);
    while let Some((name, text, depth)) = objects.pop() {
        let line = LogLine::new(text);
        if line.members.is_empty() || depth == MAX_DEPTH {
            let value = serde_json::from_str(text).unwrap_or_else(|_| text.to_owned());
            values.push((name, value));
            continue;
        }
        let dot = if name.is_empty() { "" } else { "." };
        let members = line.members.into_iter().rev();
        objects.extend(
            members.map(|(member, value)| (format!("{name}{dot}{member}"), value, depth + 1)),
        );
    }
    values
}

/// The text with a number of the same length in place of each `NaN` and `Infinity` outside strings.
fn with_plain_numbers(text: &str) -> Cow<'_, str> {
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

/// A time as logs write it: RFC 3339, with a space or without an offset (then it is UTC), or seconds, milliseconds or
/// microseconds since 1970.
fn time(value: &str) -> Option<Timestamp> {
    if let Ok(text) = serde_json::from_str::<String>(value) {
        let text = text.replacen(' ', "T", 1).replacen(',', ".", 1);
        let in_utc = || Timestamp::parse_rfc3339(&format!("{text}Z"));
        return Timestamp::parse_rfc3339(&text).or_else(|_| in_utc()).ok();
    }
    let (whole, fraction) = value.split_once('.').unwrap_or((value, ""));
    let whole: u64 = whole.parse().ok()?;
    let digits = match whole {
        1_000_000_000..100_000_000_000 => 6,
        100_000_000_000..100_000_000_000_000 => 3,
        100_000_000_000_000.. => 0,
        _ => return None,
    };
    let fraction: String = fraction
        .chars()
        .chain(std::iter::repeat('0'))
        .take(digits)
        .collect();
    let fraction: u64 = format!("0{fraction}").parse().ok()?;
    let unit = 10_u64.pow(u32::try_from(digits).ok()?);
    Timestamp::from_micros(whole.checked_mul(unit)?.checked_add(fraction)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_are_taken_out_and_the_rest_stays_as_it_was() {
        let mut line = LogLine::new(
            r#" {"ts":1793694764.51,"risk":NaN,"a\"b":[1.50,-Infinity],"m":"q\u0065","n":null,"s":"NaN"} "#,
        );
        assert_eq!(line.take_text(&["m"]).as_deref(), Some("qe"));
        assert_eq!(line.take(&["n"]), None);
        assert_eq!(
            line.take_time(&["s", "ts"]).unwrap().to_string(),
            "2026-11-03T08:32:44.510000Z"
        );
        assert_eq!(
            line.rest(),
            r#"{"risk":NaN,"a\"b":[1.50,-Infinity],"n":null,"s":"NaN"}"#
        );
        let mut line = LogLine::new(r#"{"model":"x","output":[0.1, 0.9]}"#);
        line.take(&["model"]);
        assert_eq!(line.rest(), "[0.1, 0.9]");
        for text in ["{}", "0.93", "\"a label\"", "no JSON at all", r#"{"a":1,"#] {
            assert_eq!(LogLine::new(text).rest(), text);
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
        assert_eq!(flat("output", "0.93"), [("output".into(), "0.93".into())]);
    }

    #[test]
    fn times_are_read_as_logs_write_them() {
        for (written, expected) in [
            (
                "\"2026-11-03T08:12:44.120+01:00\"",
                "2026-11-03T07:12:44.120000Z",
            ),
            ("\"2026-11-03 08:14:02\"", "2026-11-03T08:14:02.000000Z"),
            ("\"2026-11-03T08:15:00Z\"", "2026-11-03T08:15:00.000000Z"),
            ("\"2026-11-03 08:15:00,123\"", "2026-11-03T08:15:00.123000Z"),
            ("1793694764", "2026-11-03T08:32:44.000000Z"),
            ("1793694764510.25", "2026-11-03T08:32:44.510250Z"),
            ("1793694764510250", "2026-11-03T08:32:44.510250Z"),
            ("17", "none"),
            ("\"yesterday\"", "none"),
            ("-1", "none"),
            ("1e12", "none"),
        ] {
            let found = time(written).map_or_else(|| "none".to_owned(), |it| it.to_string());
            assert_eq!(found, expected, "{written}");
        }
    }
}
