//! Reads values as people type them, for forms and the command line alike.
//!
//! Signed statements have exactly one spelling, so the types' own parsers stay strict.

#[doc(hidden)]
mod mailbox;
mod spreadsheet_dates;
#[doc(hidden)]
mod term;

#[doc(hidden)]
pub use mailbox::{Mailbox, mailbox};
#[doc(hidden)]
pub use spreadsheet_dates::DateColumn;
#[doc(hidden)]
pub use term::{Length, Term, duration, length, review_date, term};

use althing::Timestamp;
use althing::values::slug::Slug;

/// Reads a time as Althing prints it, or a date such as `2027-03-31` or `31.03.2027` (midnight UTC).
///
/// # Errors
/// A message for the user. `03/04/2027` is refused, because its day and month are ambiguous.
pub fn time(text: &str) -> Result<Timestamp, String> {
    time_in_order(text, None)
}

const MONTHS: &str =
    "january february march april may june july august september october november december";
const WEEKDAYS: &str = "monday tuesday wednesday thursday friday saturday sunday";

/// The position, from 1, of a lower-case name or its abbreviation in a list.
fn number_in(names: &str, word: &str) -> Option<u32> {
    let mut numbered = names.split(' ').zip(1..);
    let found = numbered.find(|(name, _)| word.len() >= 3 && name.starts_with(word));
    found.map(|(_, number)| number)
}

/// Rewrites `31 March 2027`, `31-Mar-2027` or `Wednesday, March 31st, 2027` with numbers.
fn without_month_name(date: &str) -> Option<String> {
    let date = date.to_ascii_lowercase();
    let is_filler =
        |word: &str| ["", "the", "of"].contains(&word) || number_in(WEEKDAYS, word).is_some();
    let words = date
        .split(|letter: char| letter.is_whitespace() || ",.-/".contains(letter))
        .filter(|word| !is_filler(word));
    let (names, numbers): (Vec<_>, Vec<_>) =
        words.partition(|word| word.starts_with(char::is_alphabetic));
    let ([name], [first, second]) = (&names[..], &numbers[..]) else {
        return None;
    };

    let is_year = |number: &str| number.len() == 4 && number.parse::<u16>().is_ok();
    let (day, year) = if is_year(first) {
        (second, first)
    } else {
        (first, second)
    };
    let mut endings = ["st", "nd", "rd", "th"].into_iter();
    let day = endings
        .find_map(|ending| day.strip_suffix(ending))
        .unwrap_or(day);
    Some(format!("{day}.{}.{year}", number_in(MONTHS, name)?))
}

fn time_in_order(text: &str, day_first: Option<bool>) -> Result<Timestamp, String> {
    let text = text.trim();
    if let Ok(time) = Timestamp::parse_typed(text) {
        return Ok(time);
    }

    let invalid = || {
        "expected a date such as 31 March 2027 or 2027-03-31, or a time such as 2027-03-31 09:30 UTC"
            .to_owned()
    };
    // Spreadsheets add midnight to dates.
    let date = text
        .trim_end_matches(" 00:00:00")
        .trim_end_matches(" 00:00");
    let date = without_month_name(date).unwrap_or_else(|| date.to_owned());
    let parts = date.split(['.', '/', '-']).map(|part| part.trim().parse());
    let parts: Vec<u32> = parts.collect::<Result<_, _>>().map_err(|_| invalid())?;

    let (year, month, day) = match parts[..] {
        [year @ 1000..=9999, month, day] => (year, month, day),
        [day, month, year @ 1000..=9999] if date.contains('.') || day > 12 || day == month => {
            (year, month, day)
        }
        [month, day @ 13..=31, year @ 1000..=9999] => (year, month, day),
        [day, month, year @ 1000..=9999] if day_first == Some(true) => (year, month, day),
        [month, day, year @ 1000..=9999] if day_first == Some(false) => (year, month, day),
        [first, second, year @ 1000..=9999] => {
            return Err(format!(
                "{date} is ambiguous: write {year}-{second:02}-{first:02} or {year}-{first:02}-{second:02}"
            ));
        }
        _ => return Err(invalid()),
    };

    Timestamp::parse_rfc3339(&format!("{year}-{month:02}-{day:02}")).map_err(|_| invalid())
}

/// Whether a line says that there are no limits or conditions.
#[doc(hidden)]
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
    use althing::values::time::Seconds;

    use super::*;

    #[test]
    fn dates_are_read_unless_ambiguous() {
        let spellings = "2027-03-31|31.03.2027| 31. 3. 2027 |31/03/2027|3/31/2027|2027/3/31|31-Mar-2027|March 31, 2027|2027-03-31 00:00:00";
        let in_words = "31st March 2027|the 31st of March, 2027|Wed, 31 Mar 2027|2027-Mar-31|31/Mar/2027|31\u{a0}March\u{a0}2027";
        for text in spellings.split('|').chain(in_words.split('|')) {
            assert_eq!(
                time(text).unwrap().to_string(),
                "2027-03-31T00:00:00.000000Z"
            );
        }
        assert_eq!(time("03.04.2027"), time("2027-04-03"));
        assert!(
            time("03/04/2027")
                .unwrap_err()
                .contains("2027-04-03 or 2027-03-04")
        );
        for text in ["31.02.2027", "31.03.27", "03.31.2027", "soon", ""] {
            assert!(time(text).is_err(), "{text}");
        }
    }

    #[test]
    fn durations_and_names_ignore_case() {
        for (text, days) in [
            ("90 Days", 90),
            ("2 weeks", 14),
            ("3 months", 90),
            (" 1 Year ", 365),
        ] {
            assert_eq!(text.parse(), Ok(Seconds::days(days)));
        }
        assert!("3M".parse::<Seconds>().is_err(), "minutes or months");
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
