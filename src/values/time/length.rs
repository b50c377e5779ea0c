//! The parser of durations, for every flag, form, parameter and file.

use std::collections::BTreeSet;
use std::str::FromStr;

use super::{ParseSecondsError, Seconds, Timestamp};

/// The longest duration that a user can type. Anything longer is probably a typo.
pub const LONGEST: Seconds = Seconds::days(36_500);
const MOST_MONTHS: u32 = 1_200;

/// A length of time whose months have as many days as the calendar gives them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Length {
    months: u32,
    seconds: u64,
}

impl Length {
    /// The length if it starts at `start`: twelve months end on the same date a year later.
    pub fn counted_from(self, start: Timestamp) -> Seconds {
        let end = start.months_later(self.months).unwrap_or(Timestamp::MAX);
        self.with_months_as((end.as_micros() - start.as_micros()) / 1_000_000)
    }

    /// The length if the start is unknown. A year counts as 365 days, and each remaining month as 30.
    pub fn nominal(self) -> Seconds {
        let days = self.months / 12 * 365 + self.months % 12 * 30;
        self.with_months_as(Seconds::days(days).get())
    }

    /// Every length for which the same words may have been signed: counted from any day, [`nominal`](Self::nominal),
    /// or with 30 days in every month, as in renewals that older ledgers hold.
    pub fn all_lengths(self) -> BTreeSet<Seconds> {
        let in_short_months = self.with_months_as(Seconds::days(self.months * 30).get());
        let mut lengths = BTreeSet::from([self.nominal(), in_short_months]);
        // Months and leap years repeat after four years.
        for day in 0..4 * 366 {
            let start = Timestamp::EARLIEST.saturating_add(Seconds::days(day));
            lengths.insert(self.counted_from(start));
        }
        lengths
    }

    fn with_months_as(self, seconds: u64) -> Seconds {
        Seconds(seconds.saturating_add(self.seconds)).min(LONGEST)
    }

    fn of_unit(unit: &str) -> Option<Self> {
        // A capital M means months in some tools and minutes in others.
        if unit == "M" {
            return None;
        }
        let (months, seconds) = match unit.to_ascii_lowercase().as_str() {
            "s" | "sec" | "secs" | "second" | "seconds" => (0, 1),
            "m" | "min" | "mins" | "minute" | "minutes" => (0, 60),
            "h" | "hr" | "hrs" | "hour" | "hours" => (0, 3_600),
            "d" | "day" | "days" => (0, 86_400),
            "w" | "week" | "weeks" => (0, 7 * 86_400),
            "mo" | "mos" | "mth" | "mths" | "month" | "months" => (1, 0),
            "quarter" | "quarters" => (3, 0),
            "y" | "yr" | "yrs" | "year" | "years" => (12, 0),
            _ => return None,
        };
        Some(Self { months, seconds })
    }

    fn add(&mut self, count: u32, unit: Self) -> Option<()> {
        self.months = self.months.checked_add(count.checked_mul(unit.months)?)?;
        self.seconds = self.seconds.checked_add(u64::from(count) * unit.seconds)?;
        Some(())
    }
}

/// Reads `12h`, `90 days`, `one year` or `1 year and 6 months`.
impl FromStr for Length {
    type Err = ParseSecondsError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        read_length(text).ok_or(ParseSecondsError)
    }
}

/// Reads `90s`, `15m`, `12h` or `30d`, also in words: `30 days`, `one year`. A year counts as 365 days, and each
/// remaining month as 30.
impl FromStr for Seconds {
    type Err = ParseSecondsError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        text.parse().map(Length::nominal)
    }
}

/// The text after the first of these phrases that it starts with, in any letter case.
pub fn after<'a>(text: &'a str, phrases: &[&str]) -> Option<&'a str> {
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

/// Splits a text into numbers, words and dashes, also where no space separates them, as in `1h30m`.
fn words_of(text: &str) -> impl Iterator<Item = &str> {
    let is_same_word = |one: &u8, next: &u8| {
        one.is_ascii_digit() == next.is_ascii_digit() && *one != b'-' && *next != b'-'
    };
    let words = text.split_whitespace().flat_map(move |word| {
        let parts = word.trim_end_matches(',').as_bytes().chunk_by(is_same_word);
        parts.flat_map(str::from_utf8)
    });
    words.filter(|word| !word.eq_ignore_ascii_case("and"))
}

/// The parts of a sum get smaller, unlike those of "30 days, 90 days". In "1y 6m", the `m` hardly means minutes.
fn can_follow(last: Seconds, name: &str, unit: Length) -> bool {
    unit.nominal() < last && !(name == "m" && last >= Seconds::DAY)
}

fn read_length(text: &str) -> Option<Length> {
    let text = text.trim().trim_end_matches('.');
    let text = without_occasion(after(text, &["for", "in", "up to"]).unwrap_or(text));
    if text.eq_ignore_ascii_case("half a year") {
        return read_length("6 months");
    }

    let mut length = Length::default();
    let mut count: Option<u32> = None;
    let mut last_unit: Option<Seconds> = None;
    let mut is_complete = false;
    for word in words_of(text) {
        if word == "-" {
            // After a unit, a dash makes a range.
            count?;
            continue;
        }
        is_complete = false;

        if let Some(spelled) = number(word) {
            count = match count {
                None => Some(spelled),
                Some(tens @ (20 | 30 | 40 | 50 | 60 | 70 | 80 | 90)) if spelled < 10 => {
                    Some(tens + spelled)
                }
                Some(_) => return None,
            };
        } else if let Ok(digits) = word.parse() {
            // "3-6 months" is not a length.
            if count.replace(digits).is_some() {
                return None;
            }
        } else {
            let unit = Length::of_unit(word)?;
            if last_unit.is_some_and(|last| !can_follow(last, word, unit)) {
                return None;
            }
            length.add(count.take()?, unit)?;
            last_unit = Some(unit.nominal());
            is_complete = true;
        }
    }
    let is_in_range = length.months <= MOST_MONTHS && length.seconds <= LONGEST.get();
    (is_complete && is_in_range).then_some(length)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lengths_of_time_have_a_unit() {
        for (text, seconds) in [
            ("90s", Some(90)),
            ("15m", Some(900)),
            ("12h", Some(43_200)),
            ("30d", Some(2_592_000)),
            ("1 day", Some(86_400)),
            ("90 minutes", Some(5_400)),
            (" 1 Year ", Some(31_536_000)),
            ("12 months", Some(31_536_000)),
            ("1h30m", Some(5_400)),
            ("1d 2h 30m", Some(95_400)),
            ("1 day and 30 min", Some(88_200)),
            ("twenty-four hours", Some(86_400)),
            ("1y 6m", None),
            ("1d30m", None),
            ("6m 1y", None),
            ("6 months - 1 year", None),
            ("1 year-6 months", None),
            ("30d-90d", None),
            ("30 days, 90 days", None),
            ("+1d", None),
            ("3M", None),
            ("500ms", None),
            ("0s", Some(0)),
            ("", None),
            ("d", None),
            ("30", None),
            ("36500d", Some(LONGEST.get())),
            ("36501d", None),
            ("-1d", None),
            ("1é", None),
            ("99999999999999999999d", None),
        ] {
            let found = text.parse::<Seconds>().ok().map(Seconds::get);
            assert_eq!(found, seconds, "{text}");
        }
    }

    #[test]
    fn only_months_and_years_have_several_lengths() {
        let lengths = |text: &str| text.parse::<Length>().unwrap().all_lengths();
        for (text, days) in [
            ("180d", 180..=180),
            ("1 month", 28..=31),
            ("6 months", 180..=184),
        ] {
            let expected = BTreeSet::from_iter(days.map(Seconds::days));
            assert_eq!(lengths(text), expected, "{text}");
        }
        let expected = BTreeSet::from([374, 379, 380].map(Seconds::days));
        assert_eq!(lengths("1 year and 2 weeks"), expected);
    }
}
