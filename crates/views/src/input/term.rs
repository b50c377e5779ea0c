//! Parses durations and end dates that are written in everyday words.

use std::collections::BTreeSet;

use chrono::{DateTime, Months, Utc};

use super::spreadsheet_dates::{DateColumn, in_full};
use super::{MONTHS, number_in, time, time_in_order};
use althing::Timestamp;
use althing::values::time::Seconds;

/// The longest duration that [`Seconds`] parses.
const LONGEST: Seconds = Seconds::days(36_500);
const MOST_MONTHS: u32 = 1_200;

const NO_END: &str = "indefinitely|indefinite|forever|for ever|permanently|permanent|unlimited|ongoing|open-ended|\
    open ended|never|none|no end|no end date|no expiry|no limit|until further notice|until revoked";

/// How long something lasts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Term {
    NoEnd,
    For(Length),
    Until(Timestamp),
}

/// A length of time whose months have as many days as the calendar gives them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Length {
    months: u32,
    seconds: u64,
}

impl Length {
    /// The length if it starts at `start`: twelve months end on the same date a year later.
    pub fn counted_from(self, start: Timestamp) -> Seconds {
        let end = months_after(start, self.months).unwrap_or(Timestamp::MAX);
        self.with_months_as((end.as_micros() - start.as_micros()) / 1_000_000)
    }

    /// The length if the start is unknown. A year counts as 365 days, and each remaining month as 30.
    pub fn nominal(self) -> Seconds {
        let days = self.months / 12 * 365 + self.months % 12 * 30;
        self.with_months_as(Seconds::days(days).get())
    }

    /// Every length that this one has from some start, including the [`nominal`](Self::nominal) one.
    pub fn all_lengths(self) -> BTreeSet<Seconds> {
        let mut lengths = BTreeSet::from([self.nominal()]);
        // Months and leap years repeat after four years.
        for day in 0..4 * 366 {
            let start = Timestamp::EARLIEST.saturating_add(Seconds::days(day));
            lengths.insert(self.counted_from(start));
        }
        lengths
    }

    fn with_months_as(self, seconds: u64) -> Seconds {
        let total = Seconds::new(seconds.saturating_add(self.seconds));
        total.map_or(LONGEST, |total| total.min(LONGEST))
    }

    fn add(&mut self, count: u32, unit: &str) -> Option<()> {
        let lower = unit.to_ascii_lowercase();
        let months = match lower.trim_end_matches('s') {
            "y" | "yr" | "year" => 12,
            "quarter" => 3,
            "mo" | "mth" | "month" => 1,
            _ => 0,
        };
        if months > 0 {
            self.months = self.months.checked_add(count.checked_mul(months)?)?;
        } else {
            let seconds: Seconds = format!("{count} {unit}").parse().ok()?;
            self.seconds = self.seconds.checked_add(seconds.get())?;
        }
        Some(())
    }
}

fn months_after(start: Timestamp, months: u32) -> Option<Timestamp> {
    let end = DateTime::<Utc>::from(start).checked_add_months(Months::new(months))?;
    end.try_into().ok()
}

/// The text after the first of these phrases that it starts with, in any letter case.
fn after<'a>(text: &'a str, phrases: &[&str]) -> Option<&'a str> {
    phrases.iter().find_map(|phrase| {
        let (start, rest) = text.split_at_checked(phrase.len())?;
        let is_phrase = start.eq_ignore_ascii_case(phrase) && rest.starts_with(char::is_whitespace);
        is_phrase.then(|| rest.trim_start())
    })
}

fn number(word: &str) -> Option<u32> {
    const SMALL: &str = "one two three four five six seven eight nine ten eleven twelve thirteen fourteen fifteen \
        sixteen seventeen eighteen nineteen";
    const TENS: &str = "ten twenty thirty forty fifty sixty seventy eighty ninety";

    let word = word.to_ascii_lowercase();
    let position = |words: &str| {
        words
            .split(' ')
            .zip(1..)
            .find(|(it, _)| *it == word)
            .map(|(_, number)| number)
    };
    match word.as_str() {
        "a" | "an" => Some(1),
        _ => position(SMALL).or(position(TENS).map(|tens: u32| tens * 10)),
    }
}

/// "3-month" for `a 3-month pilot`, and "3 months" for `a pilot of 3 months`.
fn without_occasion(text: &str) -> &str {
    const OCCASIONS: [&str; 4] = ["pilot", "trial", "period", "term"];

    let rest = after(text, &["a", "an"]).unwrap_or(text);
    if let Some(length) = after(rest, &OCCASIONS) {
        return after(length, &["of", "for"]).unwrap_or(length);
    }
    match rest.rsplit_once(' ') {
        Some((length, last)) if OCCASIONS.iter().any(|it| it.eq_ignore_ascii_case(last)) => length,
        _ => text,
    }
}

fn read_length(text: &str) -> Option<Length> {
    let text = text.trim().trim_end_matches('.');
    let text = without_occasion(after(text, &["for", "in", "up to"]).unwrap_or(text));
    if text.eq_ignore_ascii_case("half a year") {
        return read_length("6 months");
    }
    if text.starts_with('-') {
        return None;
    }

    let words = text.split(|letter: char| letter.is_whitespace() || letter == '-');
    let words = words.map(|word| word.trim_end_matches(','));
    let mut length = Length::default();
    let mut count: Option<u32> = None;
    let mut is_complete = false;
    for word in words.filter(|word| !word.is_empty() && !word.eq_ignore_ascii_case("and")) {
        let unit = word.trim_start_matches(|letter: char| letter.is_ascii_digit());
        let digits = &word[..word.len() - unit.len()];
        is_complete = false;

        if let Some(spelled) = number(word) {
            count = match count {
                None => Some(spelled),
                Some(tens @ (20 | 30 | 40 | 50 | 60 | 70 | 80 | 90)) if spelled < 10 => {
                    Some(tens + spelled)
                }
                Some(_) => return None,
            };
            continue;
        }
        if !digits.is_empty() {
            // "3-6 months" is not a length.
            if count.is_some() {
                return None;
            }
            count = Some(digits.parse().ok()?);
        }
        if !unit.is_empty() {
            length.add(count.take()?, unit)?;
            is_complete = true;
        }
    }
    let is_in_range = length.months <= MOST_MONTHS && length.seconds <= LONGEST.get();
    (is_complete && is_in_range).then_some(length)
}

/// Reads `90 days`, `12h`, `one year` or `1 year and 6 months`.
///
/// # Errors
/// A message for the user.
pub fn length(text: &str) -> Result<Length, String> {
    read_length(text).ok_or_else(|| {
        "expected a whole number and a unit, such as 12 hours, 90 days or one year, at most 100 years".to_owned()
    })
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
            _ => (number_in(MONTHS, name)?, 1, year),
        },
        _ => return None,
    };
    let start = Timestamp::parse_rfc3339(&format!("{year}-{month:02}-01")).ok()?;
    Some((start, months))
}

/// The instant at which a day, a month, a quarter or a year is over.
fn end_of(text: &str) -> Result<Timestamp, String> {
    match period(text).and_then(|(start, months)| months_after(start, months)) {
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
    if let Some(length) = read_length(text) {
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
    let date = in_full(after(text, &["by", "on", "in"]).unwrap_or(text));
    match period(&date) {
        Some((start, months)) if months < 12 => Ok(start),
        _ => time_in_order(&date, column.and_then(|it| it.is_day_first(&date))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
    fn only_months_and_years_have_several_lengths() {
        for (text, days) in [
            ("180d", 180..=180),
            ("1 month", 28..=31),
            ("6 months", 180..=184),
            ("1 year and 2 weeks", 379..=380),
        ] {
            let expected = BTreeSet::from_iter(days.map(Seconds::days));
            assert_eq!(length(text).unwrap().all_lengths(), expected, "{text}");
        }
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
}
