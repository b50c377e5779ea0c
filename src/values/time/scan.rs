//! Splits a written date and time into its pieces, for typed input and for logs.
//!
//! The scanner never guesses. Each caller decides what to do about an open order of day and month, a short year or an
//! unknown zone. Anything that it newly accepts changes how logs are read, and so which grants apply to their calls.

use chrono::{NaiveDate, NaiveTime};

const MONTHS: [&str; 12] = [
    "january",
    "february",
    "march",
    "april",
    "may",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
];
const WEEKDAYS: [&str; 7] = [
    "monday",
    "tuesday",
    "wednesday",
    "thursday",
    "friday",
    "saturday",
    "sunday",
];

/// The pieces of a written date and time, in whatever order they came.
#[derive(Default)]
pub(crate) struct Parts<'a> {
    /// What is left to scan. Afterwards, this is whatever followed the zone.
    pub(super) rest: &'a str,
    /// The numbers of the date.
    pub(super) numbers: Vec<&'a str>,
    /// What follows the first of them, unless the date is written as `20270331`.
    pub(super) separator: Option<char>,
    pub(crate) has_dots: bool,
    /// The month, if it is named.
    pub(super) month: Option<u32>,
    /// Hour, minute, second and fraction.
    pub(crate) clock: Option<[&'a str; 4]>,
    is_afternoon: Option<bool>,
    pub(crate) offset: Option<i32>,
    pub(crate) named_offset: Option<i32>,
    /// The words after the clock that mean nothing else.
    pub(crate) unknown_zones: Vec<&'a str>,
}

/// A date such as `03/04/2027`, whose first two numbers are a day and a month in some order.
pub(crate) struct Unordered {
    pub(crate) first: u32,
    pub(crate) second: u32,
    pub(crate) has_full_year: bool,
}

// An import calls these once for each row, and they take up to twice as long unless they are inlined.
impl<'a> Parts<'a> {
    #[inline]
    pub(crate) fn scan(text: &'a str) -> Option<Self> {
        let mut parts = Self {
            rest: text,
            ..Self::default()
        };

        while let Some(next) = parts.rest.chars().next() {
            match next {
                // After the offset, Go adds its monotonic clock, and Java and JavaScript a zone name.
                'm' | '[' | '(' if parts.offset.or(parts.named_offset).is_some() => break,
                '0'..='9' => parts.number()?,
                'a'..='z' | 'A'..='Z' => parts.word()?,
                '+' | '-' if parts.clock.is_some() => parts.offset()?,
                _ if "-/.,:_[]".contains(next) || next.is_whitespace() => {
                    parts.rest = &parts.rest[next.len_utf8()..]
                }
                _ => return None,
            }
        }
        Some(parts)
    }

    fn take(&mut self, test: impl Fn(&u8) -> bool) -> &'a str {
        let (taken, rest) = self
            .rest
            .split_at(self.rest.bytes().take_while(test).count());
        self.rest = rest;
        taken
    }

    /// Takes a separator and the digits after it, or nothing.
    fn digits_after(&mut self, separators: &[char]) -> &'a str {
        self.rest = self.rest.strip_prefix(separators).unwrap_or(self.rest);
        self.take(u8::is_ascii_digit)
    }

    fn number(&mut self) -> Option<()> {
        let mut digits = self.take(u8::is_ascii_digit);
        if self.numbers.is_empty() && matches!(digits.len(), 8 | 12 | 14 | 17) {
            self.numbers = vec![&digits[..4], &digits[4..6], &digits[6..8]];
            digits = &digits[8..];
        }

        let has_date = self.numbers.len() + usize::from(self.month.is_some()) == 3;
        let clock = match digits.len() {
            0 => return Some(()),
            1 | 2 if has_date || self.rest.starts_with(':') => {
                let [minute, second] = [(); 2].map(|()| self.digits_after(&[':', '.']));
                (minute.len() == 2).then_some([
                    digits,
                    minute,
                    second,
                    self.digits_after(&['.', ',', ':']),
                ])?
            }
            4 | 6 if has_date => [
                &digits[..2],
                &digits[2..4],
                &digits[4..],
                self.digits_after(&['.', ',']),
            ],
            9 if has_date => [&digits[..2], &digits[2..4], &digits[4..6], &digits[6..]],
            _ => {
                if self.numbers.is_empty() {
                    self.separator = self.rest.chars().next();
                }
                self.has_dots |= self.rest.starts_with('.');
                self.numbers.push(digits);
                return Some(());
            }
        };
        self.clock.replace(clock).is_none().then_some(())
    }

    fn word(&mut self) -> Option<()> {
        let written = self.take(u8::is_ascii_alphabetic);
        let word = written.to_ascii_lowercase();
        if let Some(month) = month_number(&word) {
            return self.month.replace(month).is_none().then_some(());
        }
        match (word.as_str(), zone_hours(&word)) {
            (_, Some(hours)) => self.named_offset = Some(hours * 3_600),
            ("am" | "pm", _) => self.is_afternoon = Some(word == "pm"),
            ("t" | "at" | "st" | "nd" | "rd" | "th", _) => {}
            _ if WEEKDAYS.iter().any(|name| abbreviates(&word, name)) => {}
            _ if self.clock.is_some() && word.len() >= 3 => self.unknown_zones.push(written),
            _ => return None,
        }
        Some(())
    }

    fn offset(&mut self) -> Option<()> {
        let sign = if self.rest.starts_with('-') { -1 } else { 1 };
        let digits = self.digits_after(&['+', '-']);
        let (hours, minutes) = match digits.len() {
            1 | 2 => (digits, self.digits_after(&[':'])),
            4 => digits.split_at(2),
            _ => return None,
        };
        let hours = or_zero(hours).filter(|hours| *hours <= 14)?;
        let minutes = or_zero(minutes).filter(|minutes| *minutes < 60)?;
        let offset = sign * i32::try_from(hours * 3_600 + minutes * 60).ok()?;
        // Go repeats the offset in place of a missing zone name.
        (*self.offset.get_or_insert(offset) == offset).then_some(())
    }

    #[inline]
    pub(crate) fn time_of_day(&self) -> Option<NaiveTime> {
        let [hour, minute, second, fraction] = self.clock.unwrap_or_default();
        let hour = match (or_zero(hour)?, self.is_afternoon) {
            (hour, None) => hour,
            (hour @ 1..=12, Some(is_afternoon)) => hour % 12 + 12 * u32::from(is_afternoon),
            _ => return None,
        };
        NaiveTime::from_hms_micro_opt(
            hour,
            or_zero(minute)?,
            or_zero(second)?,
            scaled(fraction, 6).try_into().ok()?,
        )
    }

    /// The day and month, unless a month's name or a leading year settles their order.
    #[inline]
    pub(crate) fn unordered(&self) -> Option<Unordered> {
        match (self.numbers.as_slice(), self.month) {
            (&[first, second, year], None) if first.len() != 4 => Some(Unordered {
                first: first.parse().ok()?,
                second: second.parse().ok()?,
                has_full_year: year.len() == 4,
            }),
            _ => None,
        }
    }

    /// The year as it is written.
    pub(super) fn year(&self) -> Option<&'a str> {
        match self.numbers[..] {
            [year, ..] if year.len() == 4 => Some(year),
            _ => self.numbers.last().copied(),
        }
    }

    /// `is_day_first` matters only if the date is [`unordered`](Self::unordered). A two-digit year is after 2000.
    #[inline]
    pub(crate) fn date(&self, is_day_first: bool) -> Option<NaiveDate> {
        let (month, day) = match (self.numbers.as_slice(), self.month) {
            (&[year, day], Some(month)) if year.len() == 4 => (month, day),
            (&[day, _], Some(month)) => (month, day),
            (&[year, month, day], None) if year.len() == 4 => (month.parse().ok()?, day),
            (&[day, month, _], None) if is_day_first => (month.parse().ok()?, day),
            (&[month, day, _], None) => (month.parse().ok()?, day),
            _ => return None,
        };
        let year = self.year()?;
        let century = if year.len() == 2 { 2000 } else { 0 };
        let year: i32 = year.parse().ok()?;
        NaiveDate::from_ymd_opt(century + year, month, day.parse().ok()?)
    }
}

fn abbreviates(word: &str, name: &str) -> bool {
    word.len() >= 3 && name.starts_with(word)
}

/// The number, from 1, of a month's lower-case name or its abbreviation.
#[must_use]
pub fn month_number(word: &str) -> Option<u32> {
    let found = (1..).zip(MONTHS).find(|(_, name)| abbreviates(word, name));
    found.map(|(number, _)| number)
}

fn or_zero(digits: &str) -> Option<u32> {
    if digits.is_empty() {
        Some(0)
    } else {
        digits.parse().ok()
    }
}

/// Returns the UTC offset of an abbreviation, in hours. CST, IST and BST are left out, because each names several
/// zones.
fn zone_hours(name: &str) -> Option<i32> {
    Some(match name {
        "z" | "ut" | "utc" | "gmt" => 0,
        "cet" => 1,
        "cest" | "eet" => 2,
        "eest" => 3,
        "jst" => 9,
        "edt" => -4,
        "est" => -5,
        "mdt" => -6,
        "mst" | "pdt" => -7,
        "pst" => -8,
        _ => return None,
    })
}

/// Returns the first `places` digits of a fraction as an integer.
#[inline]
pub(crate) fn scaled(fraction: &str, places: usize) -> i64 {
    let digits = fraction.bytes().chain(std::iter::repeat(b'0')).take(places);
    digits.fold(0, |sum, digit| sum * 10 + i64::from(digit - b'0'))
}
