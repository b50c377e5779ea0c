//! Lines of logs as people have them.

use std::borrow::Cow;
use std::fmt;

use chrono::DateTime;
use serde::de::{Deserializer as _, MapAccess, Visitor};
use serde_json::value::RawValue;

use crate::values::time::Timestamp;

/// The lines of a log that are not empty, without white space or a byte order mark around them. Bytes that are not UTF-8 are
/// read as Latin-1; only a line with such bytes is owned.
pub(super) fn lines_of(log: &[u8]) -> impl Iterator<Item = Cow<'_, str>> {
    let mut start = 0;
    let ends = memchr::memchr_iter(b'\n', log).chain([log.len()]);
    ends.filter_map(move |end| {
        let line = log.get(std::mem::replace(&mut start, end + 1)..end)?;
        let line = line
            .strip_prefix("\u{feff}".as_bytes())
            .unwrap_or(line)
            .trim_ascii();
        let latin1 = |_| {
            let chunks = line
                .utf8_chunks()
                .map(|it| (it.valid().chars(), it.invalid().iter()));
            chunks
                .flat_map(|(valid, other)| valid.chain(other.copied().map(char::from)))
                .collect()
        };
        (!line.is_empty()).then(|| str::from_utf8(line).map_or_else(latin1, Cow::Borrowed))
    })
}

/// Says why a log that begins like this has no line for each record. Names in it would be recorded in clear.
#[must_use]
pub fn wrong_form(start: &[u8]) -> Option<&'static str> {
    if matches!(start, [0xff, 0xfe, ..] | [0xfe, 0xff, ..]) {
        return Some("expected UTF-8, found UTF-16: `iconv -f UTF-16 -t UTF-8` converts it");
    }
    let only_opens = lines_of(start)
        .next()?
        .bytes()
        .all(|it| b"[{ ".contains(&it));
    only_opens.then_some("expected one JSON value a line, found one over several lines: `jq -c .` converts objects, `jq -c '.[]'` a list")
}

/// A line of a log. Whatever it is can be recorded; if it is a JSON object, its members can be taken out.
pub(super) struct LogLine<'a> {
    text: &'a str,
    /// In their order, also where a name is there twice.
    pub(super) members: Vec<LoggedMember<'a>>,
    is_whole: bool,
}

pub(super) struct LoggedMember<'a> {
    pub(super) name: Cow<'a, str>,
    /// The name and the value as they stand in the line.
    pub(super) quoted: &'a str,
    pub(super) value: &'a str,
    /// The value taken apart, once somebody has looked for a member of it.
    inner: Option<Box<LogLine<'a>>>,
}

/// Reads the members of `plain`, and returns what stands in the same places of `text`.
struct MembersOf<'a, 'p> {
    text: &'a str,
    plain: &'p str,
}

impl<'a, 'p> Visitor<'p> for MembersOf<'a, 'p> {
    type Value = Vec<LoggedMember<'a>>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'p>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut members = Vec::with_capacity(12);
        while let Some((name, value)) = map.next_entry()? {
            let [quoted, value] =
                [name, value].map(|it: &RawValue| original(it.get(), self.plain, self.text));
            members.push(LoggedMember {
                name: unquoted(quoted),
                quoted,
                value,
                inner: None,
            });
        }
        Ok(members)
    }
}

/// The part of `text` that stands where `part` does in `plain`.
pub(super) fn original<'a>(part: &str, plain: &str, text: &'a str) -> &'a str {
    let start = part.as_ptr().addr() - plain.as_ptr().addr();
    text.get(start..start + part.len()).unwrap_or_default()
}

impl<'a> LogLine<'a> {
    /// Takes a line apart. Python's `NaN` and `Infinity` are values as others.
    pub(super) fn new(text: &'a str) -> Self {
        let read = |plain: &str| {
            let mut json = serde_json::Deserializer::from_str(plain);
            let members = json.deserialize_map(MembersOf { text, plain }).ok()?;
            json.end().is_ok().then_some(members)
        };
        let members = text
            .starts_with('{')
            .then(|| read(text).or_else(|| read(&with_plain_numbers(text))));
        Self {
            text,
            members: members.flatten().unwrap_or_default(),
            is_whole: true,
        }
    }

    /// Takes out the first member with this name, if it is not null and `read` can make something of it.
    #[inline(always)]
    pub(super) fn take<T>(&mut self, name: &str, read: fn(&'a str) -> Option<T>) -> Option<T> {
        let mut members = self.members.iter().enumerate();
        let (place, member) = members.find(|(_, it)| it.name == name && it.value != "null")?;
        let value = read(member.value)?;
        self.members.remove(place);
        self.is_whole = false;
        Some(value)
    }

    /// As [`take`](Self::take). Where no member has the name, its dots lead into objects: `patient.id`.
    pub(super) fn take_nested<T>(
        &mut self,
        path: &str,
        read: fn(&'a str) -> Option<T>,
    ) -> Option<T> {
        if let Some(value) = self.take(path, read) {
            return Some(value);
        }
        let (name, rest) = path
            .split_once('.')
            .filter(|_| path.matches('.').count() <= MAX_DEPTH)?;
        let LoggedMember { value, inner, .. } =
            self.members.iter_mut().find(|it| it.name == name)?;
        let inner = inner.get_or_insert_with(|| Box::new(Self::new(value)));
        let value = inner.take_nested(rest, read)?;
        self.is_whole = false;
        Some(value)
    }

    /// Everything that was not taken out, each value as it stood. Of an `output` that is all that is left, the value.
    pub(super) fn rest<'b>(&self, buffer: &'b mut String) -> &'b str {
        buffer.clear();
        match self.members.as_slice() {
            [only] if !self.is_whole && only.name == "output" => only.write_value(buffer),
            _ => self.write(buffer),
        }
        buffer
    }

    fn write(&self, text: &mut String) {
        if self.is_whole {
            return text.push_str(self.text);
        }
        text.reserve(self.text.len());
        text.push('{');
        for (place, member) in self.members.iter().enumerate() {
            text.extend((place > 0).then_some(','));
            text.push_str(member.quoted);
            text.push(':');
            member.write_value(text);
        }
        text.push('}');
    }
}

impl LoggedMember<'_> {
    fn write_value(&self, text: &mut String) {
        match &self.inner {
            Some(inner) => inner.write(text),
            None => text.push_str(self.value),
        }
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

/// The deepest objects that are taken apart.
const MAX_DEPTH: usize = 8;

/// The longest name of an object that becomes columns, in bytes: each of them repeats it.
const LONGEST_PREFIX: usize = 256;

/// The values of a text by their names. Those of objects have names such as `output.scores.refund`.
#[must_use]
pub fn flat(name: &str, text: &str) -> Vec<(String, String)> {
    let (mut values, mut objects) = (Vec::new(), vec![(name.to_owned(), text, 0)]);
    while let Some((name, text, depth)) = objects.pop() {
        let line = LogLine::new(text);
        if line.members.is_empty() || depth == MAX_DEPTH || name.len() > LONGEST_PREFIX {
            let value = unquoted(text).into_owned();
            values.push((name, value));
            continue;
        }
        let dot = if name.is_empty() { "" } else { "." };
        let members = line.members.into_iter().rev();
        objects.extend(members.map(|it| (format!("{name}{dot}{}", it.name), it.value, depth + 1)));
    }
    values
}

/// The text with a number of the same length in place of each `NaN` and `Infinity` outside strings.
pub(super) fn with_plain_numbers(text: &str) -> Cow<'_, str> {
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

/// A time as logs write it: RFC 3339, also without an offset (then it is UTC) or without a colon in it; or seconds down to
/// nanoseconds since 1970. Digits below the microsecond are dropped.
pub(super) fn time(value: &str) -> Option<Timestamp> {
    let text = unquoted(value);
    if text.as_bytes().get(4) != Some(&b'-') {
        return epoch_time(&text);
    }
    let instant = DateTime::parse_from_rfc3339(&text).or_else(|_| {
        let text = text.replacen(',', ".", 1);
        let missing = if text.len() == 10 { "T00:00:00Z" } else { "Z" };
        DateTime::parse_from_rfc3339(&[&text, missing].concat()).or_else(|_| text.parse())
    });
    Timestamp::from_micros(instant.ok()?.timestamp_micros().try_into().ok()?)
}

/// A number since 1970, whose size tells its unit.
fn epoch_time(number: &str) -> Option<Timestamp> {
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let whole: u64 = whole.parse().ok()?;
    let digits = match whole.checked_ilog10()? {
        _ if !fraction.bytes().all(|it| it.is_ascii_digit()) => return None,
        ..9 => return None,
        9..11 => 6,
        11..14 => 3,
        14..17 => 0,
        17.. => return Timestamp::from_micros(whole / 1_000),
    };
    let fraction = fraction.bytes().chain(std::iter::repeat(b'0')).take(digits);
    Timestamp::from_micros(fraction.fold(whole, |sum, it| sum * 10 + u64::from(it - b'0')))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_are_taken_out_and_the_rest_stays_as_it_was() {
        #[rustfmt::skip]
        let cases = [
            (r#"{"r":NaN,"a\"b":[1.50,-Infinity],"\u006d":"q\u0065"}"#, "m", Some("qe"), r#"{"r":NaN,"a\"b":[1.50,-Infinity]}"#),
            (r#"{"m": null, "s": "NaN"}"#, "m", None, r#"{"m": null, "s": "NaN"}"#),
            (r#"{"m":"x","output":[0.1, 0.9]}"#, "m", Some("x"), "[0.1, 0.9]"),
            (r#"{"p":{"id":7,"age":NaN},"r":1}"#, "p.id", Some("7"), r#"{"p":{"age":NaN},"r":1}"#),
            (r#"{"p":{"id":7},"p.id":8}"#, "p.id", Some("8"), r#"{"p":{"id":7}}"#),
            (r#"{"output":{"id":7,"r":1}}"#, "output.id", Some("7"), r#"{"r":1}"#),
            (r#"{"p": [7]}"#, "p.id", None, r#"{"p": [7]}"#),
            (r#"{"m":1} and more"#, "m", None, r#"{"m":1} and more"#),
            (r#"{"m":1,"#, "m", None, r#"{"m":1,"#),
            ("no JSON at all", "m", None, "no JSON at all"),
        ];
        for (text, path, taken, rest) in cases {
            let mut line = LogLine::new(text);
            assert_eq!(
                line.take_nested(path, Some).map(unquoted).as_deref(),
                taken,
                "{text}"
            );
            assert_eq!(line.rest(&mut String::new()), rest);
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
            ("1793694764510250999", "2026-11-03T08:32:44.510250Z"),
            ("\"1793694764.51\"", "2026-11-03T08:32:44.510000Z"),
            (
                "\"2026-11-03T08:15:00.123456789Z\"",
                "2026-11-03T08:15:00.123456Z",
            ),
            (
                "\"2026-11-03T09:15:00+0100\"",
                "2026-11-03T08:15:00.000000Z",
            ),
            ("\"2026-11-03\"", "2026-11-03T00:00:00.000000Z"),
            ("1793694764.5e3", "none"),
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
