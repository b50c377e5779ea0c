//! Canonical JSON (RFC 8785), checked in one pass over the bytes.
//!
//! Signed or hashed input must *already be* canonical. The check builds no tree and serializes nothing. Each value has
//! exactly one canonical form, without duplicate keys or numbers that could be rounded, so two implementations can't
//! read the same bytes differently.

use serde::Serialize;
use serde_json::value::{RawValue, to_raw_value};
use wide::u8x16;

use super::MAX_INTEGER;

/// Greatest depth of arrays and objects (TEXT-1).
pub const MAX_DEPTH: usize = 32;

/// Why a text is not canonical, and where.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("not canonical JSON (RFC 8785) at byte {offset}: {problem}")]
pub struct NotCanonical {
    /// The problem there.
    pub problem: CanonicalProblem,
    /// Byte offset from the start of the text.
    pub offset: usize,
}

/// The ways in which a text fails to be canonical JSON.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum CanonicalProblem {
    /// The text ends in the middle of a value.
    #[error("the text ends too early")]
    Truncated,
    /// An unexpected byte, including white space.
    #[error("unexpected byte")]
    UnexpectedByte,
    /// More bytes after the value.
    #[error("more bytes follow the value")]
    Trailing,
    /// Object keys that repeat or do not ascend by UTF-16 code units.
    #[error("object keys must be sorted and unique")]
    KeyOrder,
    /// A string that is not escaped as RFC 8785 requires.
    #[error("a character is not escaped as RFC 8785 requires")]
    Escape,
    /// A number that is not an integer, has a leading zero, is −0, or exceeds 2^53 − 1.
    #[error("numbers must be integers within ±(2^53 - 1), excluding -0")]
    Number,
    /// Nested deeper than [`MAX_DEPTH`].
    #[error("nested deeper than 32 levels")]
    Depth,
}

/// Checks that `text` is one canonical JSON value and nothing else (TEXT-1).
///
/// It takes linear time, and allocates only for object keys that are escaped or not ASCII.
///
/// # Errors
/// [`NotCanonical`] with the first problem and its offset.
pub fn check(text: &str) -> Result<(), NotCanonical> {
    let mut scanner = Scanner {
        text: text.as_bytes(),
        at: 0,
    };
    scanner.value(0)?;
    if scanner.at < scanner.text.len() {
        return scanner.fail(CanonicalProblem::Trailing);
    }
    Ok(())
}

/// Brings a value from outside into canonical form: keys sorted, integers only.
///
/// The value must not hold a [`RawValue`], whose bytes the canonicalizer can't see.
///
/// # Errors
/// A message if the value has keys that are not strings, or a number that is not allowed.
pub fn canonicalize<T: Serialize>(value: &T) -> Result<Box<RawValue>, String> {
    let text = serde_json_canonicalizer::to_string(value).map_err(|error| error.to_string())?;
    check(&text).map_err(|error| error.to_string())?;
    RawValue::from_string(text).map_err(|error| error.to_string())
}

/// Serializes a type whose fields are already in canonical order, keeping raw values unchanged.
///
/// # Errors
/// A message if the output is not canonical.
pub fn write<T: Serialize>(value: &T) -> Result<Box<RawValue>, String> {
    let raw = to_raw_value(value).map_err(|error| error.to_string())?;
    check(raw.get()).map_err(|error| error.to_string())?;
    Ok(raw)
}

/// Reads a canonical object with known fields, and checks it in the same pass.
///
/// Ask for the fields in ascending order. A field that is malformed or never asked for is not consumed, and blocks all
/// later ones. So the text is canonical if [`end`](Self::end) succeeds.
pub(crate) struct ObjectReader<'a> {
    rest: &'a str,
    /// The byte before the next name: a brace or a comma.
    opening: u8,
}

// The methods are always inlined, so that each comparison is compiled for a constant length.
impl<'a> ObjectReader<'a> {
    pub(crate) const fn new(text: &'a str) -> Self {
        Self {
            rest: text,
            opening: b'{',
        }
    }

    /// The next field's string with its quotes, if the field has this name.
    #[inline(always)]
    pub(crate) fn string(&mut self, name: &str) -> Option<&'a str> {
        self.member(name, string_length)
    }

    /// The next field's value, if the field has this name.
    #[inline(always)]
    pub(crate) fn value(&mut self, name: &str) -> Option<&'a str> {
        self.member(name, value_length)
    }

    /// Steps into the next field of the outer object, if the field has this name.
    #[inline(always)]
    pub(crate) fn enter(&mut self, name: &str) -> Option<()> {
        self.member(name, |_| Some(0))?;
        self.opening = b'{';
        Some(())
    }

    /// Steps out of an object. It must have at least one field, and all its fields must have been read.
    pub(crate) fn leave(&mut self) -> Option<()> {
        self.rest = self.rest.strip_prefix('}')?;
        (self.opening == b',').then_some(())
    }

    /// Steps out of the outer object, which nothing may follow.
    pub(crate) fn end(mut self) -> Option<()> {
        self.leave().filter(|()| self.rest.is_empty())
    }

    #[inline(always)]
    fn member(&mut self, name: &str, length: fn(&[u8]) -> Option<usize>) -> Option<&'a str> {
        let [opening, b'"', text @ ..] = self.rest.as_bytes() else {
            return None;
        };
        let text = text.strip_prefix(name.as_bytes())?.strip_prefix(b"\":")?;
        let length = length(text).filter(|_| *opening == self.opening)?;
        let text = self.rest.get(self.rest.len() - text.len()..)?;
        let (value, rest) = text.split_at_checked(length)?;
        (self.rest, self.opening) = (rest, b',');
        Some(value)
    }
}

/// The length of the canonical value at the start of `text`, which is taken to be nested in two objects.
fn value_length(text: &[u8]) -> Option<usize> {
    let mut scanner = Scanner { text, at: 0 };
    scanner.value(2).is_ok().then_some(scanner.at)
}

/// Like [`value_length`], for a string. Most strings have no escape that needs the full scanner.
fn string_length(text: &[u8]) -> Option<usize> {
    let end = 1 + plain_run(text.strip_prefix(b"\"")?);
    match text.get(end) {
        Some(b'"') => Some(end + 1),
        _ => value_length(text),
    }
}

struct Scanner<'a> {
    text: &'a [u8],
    at: usize,
}

impl<'a> Scanner<'a> {
    fn fail<T>(&self, problem: CanonicalProblem) -> Result<T, NotCanonical> {
        Err(NotCanonical {
            problem,
            offset: self.at,
        })
    }

    fn peek(&self) -> Result<u8, NotCanonical> {
        match self.text.get(self.at) {
            Some(byte) => Ok(*byte),
            None => self.fail(CanonicalProblem::Truncated),
        }
    }

    fn expect(&mut self, expected: &[u8]) -> Result<(), NotCanonical> {
        for byte in expected {
            if self.peek()? != *byte {
                return self.fail(CanonicalProblem::UnexpectedByte);
            }
            self.at += 1;
        }
        Ok(())
    }

    fn value(&mut self, depth: usize) -> Result<(), NotCanonical> {
        match self.peek()? {
            b'{' if depth < MAX_DEPTH => self.object(depth),
            b'[' if depth < MAX_DEPTH => self.array(depth),
            b'{' | b'[' => self.fail(CanonicalProblem::Depth),
            b'"' => self.string().map(drop),
            b't' => self.expect(b"true"),
            b'f' => self.expect(b"false"),
            b'n' => self.expect(b"null"),
            b'-' | b'0'..=b'9' => self.number(),
            _ => self.fail(CanonicalProblem::UnexpectedByte),
        }
    }

    fn object(&mut self, depth: usize) -> Result<(), NotCanonical> {
        self.at += 1;
        if self.peek()? == b'}' {
            self.at += 1;
            return Ok(());
        }

        let mut previous: Option<ObjectKey<'a>> = None;
        loop {
            let start = self.at;
            let key = ObjectKey::new(self.string()?);
            if previous.is_some_and(|previous| !ascends(previous, key)) {
                self.at = start;
                return self.fail(CanonicalProblem::KeyOrder);
            }
            previous = Some(key);
            self.expect(b":")?;
            self.value(depth + 1)?;
            if self.closes(b'}')? {
                return Ok(());
            }
        }
    }

    fn array(&mut self, depth: usize) -> Result<(), NotCanonical> {
        self.at += 1;
        if self.peek()? == b']' {
            self.at += 1;
            return Ok(());
        }
        loop {
            self.value(depth + 1)?;
            if self.closes(b']')? {
                return Ok(());
            }
        }
    }

    /// Steps over a comma (false) or the closing byte (true).
    fn closes(&mut self, closing: u8) -> Result<bool, NotCanonical> {
        let byte = self.peek()?;
        if byte != closing && byte != b',' {
            return self.fail(CanonicalProblem::UnexpectedByte);
        }
        self.at += 1;
        Ok(byte == closing)
    }

    /// Steps over a string and returns the bytes between its quotes.
    fn string(&mut self) -> Result<&'a [u8], NotCanonical> {
        self.expect(b"\"")?;
        let start = self.at;
        loop {
            self.at += plain_run(&self.text[self.at..]);
            match self.peek()? {
                b'"' => {
                    self.at += 1;
                    return Ok(&self.text[start..self.at - 1]);
                }
                b'\\' => self.escape()?,
                _ => return self.fail(CanonicalProblem::Escape),
            }
        }
    }

    /// RFC 8785, section 3.2.2.2: two-character escapes where they exist, `\u00xx` in lowercase
    /// for the other control characters, nothing else.
    fn escape(&mut self) -> Result<(), NotCanonical> {
        let rest = &self.text[self.at..];
        let length = match rest.get(1) {
            Some(b'"' | b'\\' | b'b' | b't' | b'n' | b'f' | b'r') => 2,
            Some(b'u') => match rest.get(2..6) {
                Some([b'0', b'0', b'0', b'0'..=b'7' | b'b' | b'e' | b'f']) => 6,
                Some([b'0', b'0', b'1', b'0'..=b'9' | b'a'..=b'f']) => 6,
                _ => return self.fail(CanonicalProblem::Escape),
            },
            _ => return self.fail(CanonicalProblem::Escape),
        };
        self.at += length;
        Ok(())
    }

    fn number(&mut self) -> Result<(), NotCanonical> {
        let start = self.at;
        let end = self.text[start..]
            .iter()
            .position(|byte| !matches!(byte, b'0'..=b'9' | b'-' | b'+' | b'.' | b'e' | b'E'))
            .map_or(self.text.len(), |length| start + length);
        let number = &self.text[start..end];
        if !is_safe_integer(number) {
            return self.fail(CanonicalProblem::Number);
        }
        self.at = end;
        Ok(())
    }
}

/// Returns the length of a prefix of a string's contents that needs no further checks. It stops at the closing quote,
/// at a control character, or at an escape that the caller must check.
///
/// It handles 16 bytes at a time, including escaped quotes: a signature is thousands of plain bytes, and logged text
/// has an escaped quote every few bytes.
#[inline(always)]
fn plain_run(text: &[u8]) -> usize {
    const BACKSLASHES: u8x16 = u8x16::splat(b'\\');
    const QUOTES: u8x16 = u8x16::splat(b'"');
    const CONTROL_BITS: u8x16 = u8x16::splat(0x1f);

    let (mut at, mut carried) = (0, 0);
    for block in text.as_chunks().0 {
        let block = u8x16::from(*block);
        // One bit for each byte.
        let equal = |other: u8x16| block.simd_eq(other).to_bitmask();
        let escaped = equal(BACKSLASHES) << 1 | carried;
        let controls = equal(block & CONTROL_BITS);
        // A quote without a backslash before it ends the run, and so does any other byte after a backslash.
        let end = ((equal(QUOTES) ^ escaped) | controls).trailing_zeros();
        if end < 16 {
            // For an escape other than `\"`, back up to its backslash.
            return at + end as usize - (escaped >> end & 1) as usize;
        }
        (at, carried) = (at + 16, escaped >> 16);
    }

    at -= carried as usize;
    let is_plain = |byte: &&u8| !matches!(byte, ..b' ' | b'"' | b'\\');
    at + text[at..].iter().take_while(is_plain).count()
}

fn is_safe_integer(number: &[u8]) -> bool {
    let digits = number.strip_prefix(b"-").unwrap_or(number);
    let negative = digits.len() < number.len();
    let well_formed = match digits {
        [b'0'] => !negative,
        [b'1'..=b'9', rest @ ..] => rest.iter().all(u8::is_ascii_digit),
        _ => false,
    };
    // Sixteen digits hold 2^53 - 1 and can't overflow.
    well_formed
        && digits.len() <= 16
        && digits
            .iter()
            .fold(0, |sum, digit| sum * 10 + u64::from(digit - b'0'))
            <= MAX_INTEGER
}

/// A key of an object, without its quotes.
#[derive(Clone, Copy)]
struct ObjectKey<'a> {
    escaped: &'a [u8],
    /// True if it is ASCII without escapes, which most keys are.
    is_plain: bool,
}

impl<'a> ObjectKey<'a> {
    fn new(escaped: &'a [u8]) -> Self {
        // `fold` does not exit early as `all` would, so the compiler can vectorize it.
        let is_plain = |byte: &u8| *byte < 0x80 && *byte != b'\\';
        let is_plain = escaped.iter().fold(true, |all, it| all & is_plain(it));
        Self { escaped, is_plain }
    }
}

/// Returns whether `key` follows `previous` in the order of RFC 8785: by UTF-16 code units of the strings
/// themselves, not of their escaped text.
fn ascends(previous: ObjectKey<'_>, key: ObjectKey<'_>) -> bool {
    if previous.is_plain && key.is_plain {
        previous.escaped < key.escaped
    } else {
        utf16_of_escaped(previous.escaped) < utf16_of_escaped(key.escaped)
    }
}

/// The code units of a string whose escapes have been checked.
fn utf16_of_escaped(escaped: &[u8]) -> Vec<u16> {
    let mut quoted = Vec::with_capacity(escaped.len() + 2);
    quoted.push(b'"');
    quoted.extend_from_slice(escaped);
    quoted.push(b'"');
    // Checked text always reads back; an empty string could only make two keys compare unequal.
    let text: String = serde_json::from_slice(&quoted).unwrap_or_default();
    text.encode_utf16().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn canonical_texts_pass() {
        for text in [
            "{}",
            "[]",
            "0",
            "-1",
            "9007199254740991",
            "\"\"",
            "null",
            r#"{"a":1,"b":[true,false,null],"c":{"d":"\u0001\b\t\n\f\r\"\\"}}"#,
            "{\"\\n\":1,\"1\":2,\"\u{80}\":3,\"ö\":4,\"€\":5,\"\u{1f600}\":6,\"\u{fb33}\":7}",
            "\"\u{7f}/\"",
        ] {
            assert_eq!(check(text), Ok(()), "{text}");
        }
    }

    #[test]
    fn non_canonical_text_is_refused_with_its_offset() {
        for (text, problem, offset) in [
            ("", CanonicalProblem::Truncated, 0),
            ("{", CanonicalProblem::Truncated, 1),
            (" {}", CanonicalProblem::UnexpectedByte, 0),
            ("{} ", CanonicalProblem::Trailing, 2),
            (r#"{"a": 1}"#, CanonicalProblem::UnexpectedByte, 5),
            (r#"{"a":1,"a":2}"#, CanonicalProblem::KeyOrder, 7),
            (r#"{"b":1,"a":2}"#, CanonicalProblem::KeyOrder, 7),
            (r#"{"x":{"a":1,"\u0061":2}}"#, CanonicalProblem::Escape, 13),
            (
                "{\"\u{fb33}\":1,\"\u{1f600}\":2}",
                CanonicalProblem::KeyOrder,
                9,
            ),
            (r#""\/""#, CanonicalProblem::Escape, 1),
            (r#""\u000A""#, CanonicalProblem::Escape, 1),
            (r#""\u000a""#, CanonicalProblem::Escape, 1),
            (r#""\u001F""#, CanonicalProblem::Escape, 1),
            ("\"\n\"", CanonicalProblem::Escape, 1),
            ("-0", CanonicalProblem::Number, 0),
            ("01", CanonicalProblem::Number, 0),
            ("1.0", CanonicalProblem::Number, 0),
            ("1e2", CanonicalProblem::Number, 0),
            ("9007199254740992", CanonicalProblem::Number, 0),
            ("-9007199254740992", CanonicalProblem::Number, 0),
            ("99999999999999999999", CanonicalProblem::Number, 0),
            ("[1,]", CanonicalProblem::UnexpectedByte, 3),
            ("nul", CanonicalProblem::Truncated, 3),
            ("tRue", CanonicalProblem::UnexpectedByte, 1),
        ] {
            let expected = NotCanonical { problem, offset };
            assert_eq!(check(text), Err(expected), "{text}");
        }
    }

    #[test]
    fn nesting_is_capped() {
        let nested = |depth: usize| format!("{}{}", "[".repeat(depth), "]".repeat(depth));
        assert_eq!(check(&nested(MAX_DEPTH)), Ok(()));
        assert_eq!(
            check(&nested(MAX_DEPTH + 1)).map_err(|error| error.problem),
            Err(CanonicalProblem::Depth)
        );
        assert!(check(&nested(1_000_000)).is_err());
    }

    /// Any JSON value with integers only.
    fn any_json() -> impl Strategy<Value = serde_json::Value> {
        let leaf = prop_oneof![
            Just(serde_json::Value::Null),
            any::<bool>().prop_map(Into::into),
            (-9_007_199_254_740_991_i64..=9_007_199_254_740_991).prop_map(Into::into),
            any::<String>().prop_map(Into::into),
        ];
        leaf.prop_recursive(4, 64, 8, |inner| {
            prop_oneof![
                prop::collection::vec(inner.clone(), 0..8).prop_map(Into::into),
                prop::collection::btree_map(any::<String>(), inner, 0..8)
                    .prop_map(|map| map.into_iter().collect::<serde_json::Map<_, _>>().into()),
            ]
        })
    }

    proptest! {
        #![proptest_config(crate::testing::regressions::config(256))]

        /// The independent canonicalizer's output passes, and serde's output passes only if it is the same.
        #[test]
        fn agrees_with_an_independent_canonicalizer(value in any_json()) {
            let canonical = serde_json_canonicalizer::to_string(&value).unwrap();
            prop_assert_eq!(check(&canonical), Ok(()));
            let plain = serde_json::to_string(&value).unwrap();
            prop_assert_eq!(check(&plain).is_ok(), plain == canonical);
        }

        #[test]
        fn arbitrary_text_is_accepted_only_in_its_canonical_form(
            text in r#"[\[\]{}:,"\\u0-9a-f.eE+ -]{0,24}"#,
        ) {
            if check(&text).is_ok() {
                let value: serde_json::Value = serde_json::from_str(&text).unwrap();
                prop_assert_eq!(serde_json_canonicalizer::to_string(&value).unwrap(), text);
            }
        }
    }

    /// Tries every sequence of four special characters, on both sides of the scanner's 16-byte boundary.
    #[test]
    fn escapes_are_checked_correctly_at_every_offset() {
        let characters = ['"', '\\', 'n', '#', ']', '\u{1f}', '¢'];
        for (before, after) in (0..19).flat_map(|it| [(it, 0), (it, 17)]) {
            for number in 0..7_usize.pow(4) {
                let middle =
                    String::from_iter([1, 7, 49, 343].map(|it| characters[number / it % 7]));
                let text = format!("\"{}{middle}{}\"", " ".repeat(before), "x".repeat(after));
                assert_eq!(
                    check(&text).is_ok(),
                    serde_json::from_str::<String>(&text).is_ok(),
                    "{text}"
                );
            }
        }
    }

    #[test]
    fn every_control_character_has_one_escape() {
        for code in 0_u32..0x20 {
            let character = char::from_u32(code).unwrap().to_string();
            let text = serde_json_canonicalizer::to_string(&character).unwrap();
            assert_eq!(check(&text), Ok(()), "{text}");
        }
    }

    #[test]
    fn objects_count_towards_the_depth_as_arrays_do() {
        let nested = |depth: usize| format!("{}0{}", "{\"a\":".repeat(depth), "}".repeat(depth));
        assert_eq!(check(&nested(MAX_DEPTH)), Ok(()));
        let problem = |text: &str| check(text).map_err(|error| error.problem);
        assert_eq!(
            problem(&nested(MAX_DEPTH + 1)),
            Err(CanonicalProblem::Depth)
        );
        // Depth is counted in the second field as well as the first.
        let within = format!("{{\"a\":0,\"b\":{}}}", nested(MAX_DEPTH));
        assert_eq!(problem(&within), Err(CanonicalProblem::Depth));
    }

    #[test]
    fn keys_with_escapes_are_ordered_by_what_they_mean() {
        for (text, canonical) in [
            (r#"{"\n":1,"a":2}"#, true),
            (r#"{"a":1,"\n":2}"#, false),
            (r##"{"\"":1,"#":2}"##, true),
            (r##"{"#":1,"\"":2}"##, false),
            (r#"{"\n":1,"\n":2}"#, false),
            (r##"{"\n":1,"\"":2}"##, true),
            (r##"{"\"":1,"\n":2}"##, false),
            ("{\"ö\":1,\"ö\":2}", false),
        ] {
            assert_eq!(check(text).is_ok(), canonical, "{text}");
        }
    }
}
