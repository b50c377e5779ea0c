//! Reads how long an approval lasts, and when it is reviewed: as a duration, a date, a month or a quarter.

use super::time;
use althing::Timestamp;
use althing::internal::length::{Length, after};
use althing::internal::typed::{DateColumn, month_number};
use althing::values::time::Seconds;

const NO_END: &str = "indefinitely|indefinite|forever|for ever|permanently|permanent|unlimited|ongoing|open-ended|\
    open ended|never|none|no end|no end date|no expiry|no limit|until further notice|until revoked";

/// How long something lasts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Term {
    NoEnd,
    For(Length),
    Until(Timestamp),
}

/// Reads `90 days`, `12h`, `one year` or `1 year and 6 months`.
///
/// # Errors
/// A message for the user.
pub fn length(text: &str) -> Result<Length, String> {
    text.parse::<Length>().map_err(|error| error.to_string())
}

/// Reads a [`length`] that has no start, such as the time for voting.
///
/// # Errors
/// A message for the user.
pub fn duration(text: &str) -> Result<Seconds, String> {
    length(text).map(Length::nominal)
}

/// The first day and the number of months of `March 2027`, `Q2 2027` or `2027`.
fn period(text: &str) -> Option<(Timestamp, u32)> {
    let text = text.to_ascii_lowercase();
    let words = text.split(|letter: char| letter.is_whitespace() || ",.-/".contains(letter));
    let (month, months, year) = match Vec::from_iter(words.filter(|word| !word.is_empty()))[..] {
        [year] => (1, 12, year),
        [name, year] => match name {
            "q1" => (1, 3, year),
            "q2" => (4, 3, year),
            "q3" => (7, 3, year),
            "q4" => (10, 3, year),
            _ => (month_number(name)?, 1, year),
        },
        _ => return None,
    };
    let start = Timestamp::parse_rfc3339(&format!("{year}-{month:02}-01")).ok()?;
    Some((start, months))
}

/// The instant at which a day, a month, a quarter or a year is over.
fn end_of(text: &str) -> Result<Timestamp, String> {
    match period(text).and_then(|(start, months)| start.months_later(months)) {
        Some(end) => Ok(end),
        None => Ok(time(text)?.saturating_add(Seconds::DAY)),
    }
}

/// Reads `one year`, `until 31 December 2027`, `until the end of 2027` or `indefinitely`.
///
/// A date means its start, as everywhere else, unless the text says `through` or `the end of`.
///
/// # Errors
/// A message for the user.
pub fn term(text: &str) -> Result<Term, String> {
    let text = text.trim().trim_end_matches('.');
    if NO_END
        .split('|')
        .any(|phrase| phrase.eq_ignore_ascii_case(text))
    {
        return Ok(Term::NoEnd);
    }
    if let Ok(length) = text.parse() {
        return Ok(Term::For(length));
    }

    let end = after(
        text,
        &["until", "till", "up to", "to", "by", "ends", "ending"],
    )
    .unwrap_or(text);
    if let Some(last) = after(end, &["the end of", "end of", "through"]) {
        return end_of(last).map(Term::Until);
    }
    if period(end).is_some() {
        return Err(format!(
            "{end} has many days: name one, or write “until the end of {end}”"
        ));
    }
    // Text with three numbers was probably meant as a date, so the date parser's error is the more helpful one.
    let numbers = end.split(|letter: char| !letter.is_ascii_digit());
    let is_date = numbers.filter(|digits| !digits.is_empty()).count() >= 3;
    match time(end) {
        Ok(end) => Ok(Term::Until(end)),
        Err(problem) if is_date => Err(problem),
        Err(_) => Err("expected a length such as 90 days or one year, an end such as until 31 December 2027, \
            or indefinitely".to_owned()),
    }
}

/// Reads the day of a review. For `March 2027` or `Q2 2027`, that is the first day, so the review is never late.
/// If the text is a spreadsheet's cell, its `column` may settle the order of day and month.
///
/// # Errors
/// A message for the user.
pub fn review_date(text: &str, column: Option<&DateColumn>) -> Result<Timestamp, String> {
    let text = text.trim();
    let date = after(text, &["by", "on", "in"]).unwrap_or(text);
    let month = match date.split_once('-') {
        // Spreadsheets show a month as `Feb-27`.
        Some((name, year)) if year.len() == 2 => period(&format!("{name} 20{year}")),
        _ => period(date),
    };
    if let Some((start, ..12)) = month {
        return Ok(start);
    }
    let day = column.unwrap_or(&DateColumn::default()).read(date);
    day.map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::text::date;

    fn at(date: &str) -> Timestamp {
        time(date).unwrap()
    }

    #[test]
    fn a_term_ends_when_its_words_say() {
        // The year from this day has a 29 February.
        let start = at("2027-08-31");
        for (texts, expected) in [
            (
                "one year|1 Year|a year|12 months|Twelve months.|for 1 yr|1y|12-month",
                Some("2028-08-31"),
            ),
            (
                "6 months|six months|half a year|two quarters|6 mos|a 6-month pilot|for a six-month trial|a pilot of 6 months",
                Some("2028-02-29"),
            ),
            (
                "1 year and 6 months|eighteen months|1 year, 6 months",
                Some("2029-02-28"),
            ),
            ("twenty-four months|two years", Some("2029-08-31")),
            ("two weeks|14d|up to 14 days|336 hours", Some("2027-09-14")),
            (
                "until 31 December 2027|Till Dec 31st, 2027|31.12.2027|to 2027-12-31",
                Some("2027-12-31"),
            ),
            (
                "until the end of 2027|end of December 2027|through 31 Dec 2027|end of Q4 2027",
                Some("2028-01-01"),
            ),
            ("Indefinitely|no end date|Until further notice", None),
        ] {
            for text in texts.split('|') {
                let end = match term(text).expect(text) {
                    Term::NoEnd => None,
                    Term::For(length) => Some(start.saturating_add(length.counted_from(start))),
                    Term::Until(end) => Some(end),
                };
                assert_eq!(end, expected.map(at), "{text}");
            }
        }
        assert_eq!(duration("12 months"), Ok(Seconds::days(365)));
        assert_eq!(duration("90s"), Ok(Seconds::new(90).unwrap()));
    }

    #[test]
    fn a_doubtful_term_is_refused_with_a_way_out() {
        for (texts, expected) in [
            (
                "until 03/04/2027|through 03/04/2027",
                "write 2027-04-03 or 2027-03-04",
            ),
            ("until December 2027", "“until the end of December 2027”"),
            ("2027", "“until the end of 2027”"),
            (
                "90|3M|a pilot|a 3-6 month pilot|3-6 months|one two years|1.5 years|1,5 years|year|-1d|1 year 6|101 years|é|until|",
                "such as 90 days",
            ),
            ("4294967295 years|99999999999 days", "such as 90 days"),
        ] {
            for text in texts.split('|') {
                let problem = term(text).expect_err(text);
                assert!(problem.contains(expected), "{text}: {problem}");
            }
        }
    }

    #[test]
    fn a_review_in_a_month_or_a_quarter_is_due_on_its_first_day() {
        for text in ["April 2027", "Q2 2027", "in Apr-2027", "by 1 April 2027"] {
            assert_eq!(review_date(text, None), Ok(at("2027-04-01")), "{text}");
        }
        assert!(review_date("2027", None).is_err());
    }

    /// Reads the first of a column's cells.
    fn read(column: &str) -> Result<String, String> {
        let cells = column.split('|');
        let first = cells.clone().next().unwrap();
        review_date(first, Some(&DateColumn::of(cells))).map(date)
    }

    #[test]
    fn a_date_is_read_if_it_or_its_column_shows_the_order() {
        for (column, expected) in [
            ("03-Feb-27", "2027-02-03"),
            ("3-FEB-31", "2031-02-03"),
            ("Feb-27", "2027-02-01"),
            ("February-27", "2027-02-01"),
            ("03.02.27", "2027-02-03"),
            ("2/2/27", "2027-02-02"),
            ("2/13/27 1:30\u{202f}PM", "2027-02-13"),
            ("2027/2/3 0:00", "2027-02-03"),
            ("2027/02/03", "2027-02-03"),
            ("2/3/27|3/31/27", "2027-02-03"),
            ("2/3/27|31/3/27", "2027-03-02"),
            ("2/3/2027 0:00|3/31/2027 0:00|2027/1/20", "2027-02-03"),
            ("2/3/2027 12:00:00 AM|TBD|3/31/27", "2027-02-03"),
            ("3-2-2027|31-3-2027", "2027-02-03"),
        ] {
            assert_eq!(read(column).as_deref(), Ok(expected), "{column}");
        }
    }

    #[test]
    fn an_unknown_order_is_never_guessed() {
        for column in [
            "2/3/27",
            "2/3/2027 0:00|4/5/2027 0:00",
            "2/3/27|3/31/27|31/3/27",
            "2/3/27|31.3.2027|31-3-2027|31-Mar-27",
            "2/3/27|45/3/27",
        ] {
            let problem = read(column).expect_err(column);
            assert!(problem.ends_with("2027-03-02 or 2027-02-03"), "{problem}");
        }
        // None of these has a year that can be told from its day.
        for column in ["27-02-03", "27-Feb", "Feb 27", "Feb. 27", "2/27"] {
            assert!(read(column).is_err(), "{column}");
        }
    }
}
