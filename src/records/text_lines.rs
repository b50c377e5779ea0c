//! Finds assignments such as `model=NAME` in the plain text of a row.

use std::borrow::Cow;

use super::log_line::LoggedMember;
use super::row::Row;

/// Where loggers and log collectors put a line of text.
const MESSAGES: [&str; 8] = [
    "message",
    "msg",
    "log",
    "event",
    "text",
    "textPayload",
    "body",
    "line",
];

/// How web servers, URLs, HTML and JSON write the marks around a value.
const ESCAPES: [(&str, &str); 14] = [
    ("\\x22", "\""),
    ("\\x27", "'"),
    ("\\x5C", "\\"),
    ("\\u0022", "\""),
    ("\\u0027", "'"),
    ("\\u003d", "="),
    ("%20", " "),
    ("%22", "\""),
    ("%2C", ","),
    ("%3A", ":"),
    ("%3D", "="),
    ("%7D", "}"),
    ("&quot;", "\""),
    ("&#34;", "\""),
];

/// The most assignments that are taken from one text.
const MAX_ASSIGNMENTS: usize = 64;

/// Returns a row's lines of text without colour codes or escaped punctuation, each with the name of its field. That is empty for the whole row.
pub(super) fn texts<'a>(row: &'a Row<'_>) -> impl Iterator<Item = (&'a str, Cow<'a, str>)> {
    // A container's wrapper makes a line of text the output, beside fields of its own.
    let is_added = |field: &LoggedMember<'_>| field.name.starts_with("althing.");
    let is_text = match &row.fields[..] {
        [only] => !matches!(&*only.name, "output" | "result"),
        fields => fields.iter().filter(|field| !is_added(field)).count() <= 1,
    };
    let messages = row.fields.iter().filter(|field| {
        let is_named = |name: &&str| field.name.eq_ignore_ascii_case(name);
        field.value.starts_with('"') && MESSAGES.iter().any(is_named)
    });
    let messages = messages.map(|field| (&*field.name, field.value));
    let texts = messages.chain(is_text.then_some(("", row.text)));
    texts.map(|(name, text)| (name, unescaped(without_colour(text))))
}

fn unescaped(text: Cow<'_, str>) -> Cow<'_, str> {
    ESCAPES.iter().fold(text, |text, (escape, plain)| {
        if text.contains(escape) {
            text.replace(escape, plain).into()
        } else {
            text
        }
    })
}

/// Removes a terminal's colour codes, also if JSON, a web server or syslog has escaped them.
fn without_colour(text: &str) -> Cow<'_, str> {
    let mut text = Cow::Borrowed(text);
    for start in [
        "\u{1b}[", "\\u001b[", "\\u001B[", "\\x1b[", "\\x1B[", "#033[",
    ] {
        if text.contains(start) {
            let mut parts = text.split(start);
            let first = parts.next();
            let rest = parts.map(|part| {
                let part = part.trim_start_matches(|it: char| it.is_ascii_digit() || it == ';');
                part.strip_prefix('m').unwrap_or(part)
            });
            text = first.into_iter().chain(rest).collect::<String>().into();
        }
    }
    text
}

/// Returns the text after each `key=` or `'key':` whose key, in lower case, is wanted.
pub(super) fn assigned(text: &str, is_wanted: impl Fn(&str) -> bool) -> impl Iterator<Item = &str> {
    let found = text.match_indices(['=', ':']).filter_map(move |(at, _)| {
        let before = text[..at].trim_end_matches(is_quote);
        let key = before
            .rsplit(|letter: char| !letter.is_ascii_alphanumeric() && !"._-".contains(letter))
            .next()?;
        is_wanted(&key.to_ascii_lowercase()).then(|| text[at + 1..].trim_start_matches(is_quote))
    });
    found.take(MAX_ASSIGNMENTS)
}

/// Returns the value at the start of a text.
pub(super) fn value_of(text: &str) -> &str {
    let end = |letter: char| is_quote(letter) || letter.is_control() || ",;&})]".contains(letter);
    text.split(end).next().unwrap_or(text)
}

fn is_quote(letter: char) -> bool {
    "\\\"' ".contains(letter)
}
