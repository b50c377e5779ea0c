//! Reads values as people type them, for forms and the command line alike.
//!
//! Signed statements have exactly one spelling, so the types' own parsers stay strict.

mod mailbox;
mod term;

pub use althing::internal::length::Length;
pub use althing::internal::typed::DateColumn;
pub use mailbox::{Mailbox, mailbox, owner_name};
pub use term::{Term, duration, length, review_date, term};

use std::time::Duration;

use althing::Timestamp;
use althing::internal::length::LONGEST;
use althing::values::slug::Slug;

/// Reads a time as Althing prints it, or a date such as `2027-03-31` or `31.03.2027` (midnight UTC).
///
/// # Errors
/// A message for the user. `03/04/2027` is refused, because its day and month are ambiguous.
pub fn time(text: &str) -> Result<Timestamp, String> {
    Timestamp::parse_typed(text).map_err(|error| error.to_string())
}

/// Reads a [`duration`] that a program waits for. Here a number without a unit means seconds, and seconds may have a
/// fraction: `30`, `0.5s`.
///
/// # Errors
/// A message for the user.
pub fn timeout(text: &str) -> Result<Duration, String> {
    if let Ok(number) = text.strip_suffix('s').unwrap_or(text).parse()
        && let Ok(timeout) = Duration::try_from_secs_f64(number)
    {
        // A huge number is meant as "forever", and must not overflow a deadline.
        return Ok(timeout.min(Duration::from_secs(LONGEST.get())));
    }
    Ok(Duration::from_secs(duration(text)?.get()))
}

/// Whether a line says that there are no limits or conditions.
#[must_use]
pub fn means_none(line: &str) -> bool {
    const PHRASES: &str = "-|–|—|n/a|na|n.a|not applicable|none|nil|no|no limit|no limits|no conditions|\
        no restrictions|unlimited|everywhere";
    let line = line.trim().trim_end_matches('.');
    PHRASES
        .split('|')
        .any(|phrase| phrase.eq_ignore_ascii_case(line))
}

/// Reads a member's name, a role or a domain in any letter case. Spaces become hyphens.
///
/// # Errors
/// A message for the user.
pub fn name(text: &str) -> Result<Slug, String> {
    let words: Vec<&str> = text.split_whitespace().collect();
    let name = words.join("-").to_ascii_lowercase();
    name.parse::<Slug>().map_err(|error| error.to_string())
}

/// Splits a line such as `Environment=prod, version=1.2` into keys and values.
///
/// Keys are lowercased. A comma, semicolon or space ends a value only if another `KEY=` follows it, so
/// `ward=east wing` and `owner=cn=a,ou=b` are one pair each.
///
/// # Errors
/// A message for the user.
pub fn pairs(line: &str) -> Result<Vec<(String, &str)>, String> {
    let is_separator = |c: char| c == ',' || c == ';' || c.is_whitespace();
    let is_key = |c: char| c.is_ascii_alphanumeric() || "_.-".contains(c);
    let (mut pairs, mut rest) = (Vec::new(), line);
    loop {
        let (key, tail) = rest.split_once('=').ok_or("expected KEY=VALUE")?;
        let key = key.trim().to_ascii_lowercase();
        let before_next = tail.split_once('=').map(|(before, _)| before);
        let value = before_next.map(|before| before.trim_end().trim_end_matches(is_key));
        match value.filter(|value| value.trim_start().ends_with(is_separator)) {
            Some(value) => {
                pairs.push((key, value.trim_matches(is_separator)));
                rest = &tail[value.len()..];
            }
            None => {
                pairs.push((key, tail.trim()));
                return Ok(pairs);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_ignore_case() {
        assert_eq!(name(" Head Doctor").unwrap().as_str(), "head-doctor");
    }

    #[test]
    fn a_line_may_hold_several_pairs() {
        for (line, expected) in [
            ("Environment=prod", "environment:prod"),
            (
                "environment=prod, version=1.2",
                "environment:prod|version:1.2",
            ),
            ("a = 1;b = 2 c=3", "a:1|b:2|c:3"),
            ("ward=east wing", "ward:east wing"),
            ("owner= cn=a,ou=b", "owner:cn=a,ou=b"),
            ("hash=YQ==", "hash:YQ=="),
        ] {
            let found = pairs(line).unwrap().into_iter();
            let found: Vec<_> = found.map(|(key, value)| format!("{key}:{value}")).collect();
            assert_eq!(found.join("|"), expected);
        }
    }
}
