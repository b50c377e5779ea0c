//! Times as people type them, copy them from Althing's own output, or keep them in a spreadsheet.

use chrono::{NaiveDate, TimeDelta};

use super::Timestamp;
use super::scan::Parts;
pub use super::scan::month_number;

/// Why typed text is not a time.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the messages say what each variant means")]
pub enum TypedTimeError {
    #[error(
        "expected a date such as 31 March 2027 or 2027-03-31, or a time such as 2027-03-31 09:30 UTC"
    )]
    Unreadable,
    #[error("{text} is ambiguous: write {day_first} or {month_first}")]
    Ambiguous {
        text: String,
        day_first: NaiveDate,
        month_first: NaiveDate,
    },
}

impl Timestamp {
    /// Parses a date such as `31.03.2027` or `31 March 2027`, or a time in any format that Althing prints, such as
    /// `2026-05-04 09:30:00 UTC`.
    ///
    /// A time without a zone is UTC, and a date alone is its start.
    ///
    /// # Errors
    /// For any other text, including an unknown zone, a two-digit year, and the ambiguous `03/04/2027`.
    pub fn parse_typed(text: &str) -> Result<Self, TypedTimeError> {
        read(text, None)
    }
}

/// What a spreadsheet column's unambiguous dates say about the order of day and month in its other dates.
#[derive(Debug, Default)]
pub struct DateColumn {
    /// Each separator, and whether a date that has it puts the day first.
    orders: Vec<(char, bool)>,
}

impl DateColumn {
    /// Cells that are not dates are ignored.
    pub fn of<'a>(cells: impl Iterator<Item = &'a str>) -> Self {
        let mut orders = Vec::new();
        for cell in cells {
            if let Some(parts) = Parts::scan(cell)
                && has_evident_year(&parts, true)
                && let Some(order) = parts.separator.zip(evident_order(&parts))
                && !orders.contains(&order)
            {
                orders.push(order);
            }
        }
        Self { orders }
    }

    /// As [`Timestamp::parse_typed`], but a cell's display format may have shortened the year, as in `03-Feb-27`.
    ///
    /// # Errors
    /// If the cell is not a date, or neither it nor the column shows the order of day and month.
    pub fn read(&self, cell: &str) -> Result<Timestamp, TypedTimeError> {
        read(cell, Some(self))
    }

    /// `None` if the dates with this separator disagree, or none of them tells.
    fn is_day_first(&self, separator: Option<char>) -> Option<bool> {
        let mut orders = self.orders.iter().filter(|(it, _)| Some(*it) == separator);
        match (orders.next(), orders.next()) {
            (Some((_, is_day_first)), None) => Some(*is_day_first),
            _ => None,
        }
    }
}

fn read(text: &str, column: Option<&DateColumn>) -> Result<Timestamp, TypedTimeError> {
    let words = text.split_whitespace();
    let is_filler =
        |word: &str| word.eq_ignore_ascii_case("the") || word.eq_ignore_ascii_case("of");
    // Browsers write the offset of `GMT−4` with a minus sign.
    let plain = Vec::from_iter(words.filter(|word| !is_filler(word)))
        .join(" ")
        .replace('−', "-");

    let parts = Parts::scan(&plain).ok_or(TypedTimeError::Unreadable)?;
    if !is_only_a_time(&plain, &parts) || !has_evident_year(&parts, column.is_some()) {
        return Err(TypedTimeError::Unreadable);
    }

    let is_day_first = match parts.separator {
        Some('.') => Some(true),
        separator => evident_order(&parts).or_else(|| column?.is_day_first(separator)),
    };
    let date = match (is_day_first, parts.date(true), parts.date(false)) {
        (None, Some(day_first), Some(month_first)) if day_first != month_first => {
            return Err(TypedTimeError::Ambiguous {
                text: plain,
                day_first,
                month_first,
            });
        }
        (Some(false), _, month_first) => month_first,
        (_, day_first, _) => day_first,
    };
    let time = date.and_then(|date| instant(date, &parts));
    time.ok_or(TypedTimeError::Unreadable)
}

/// Whether the text can't be meant as something else that the scanner would also accept.
fn is_only_a_time(text: &str, parts: &Parts<'_>) -> bool {
    // `--at` takes an entry's number too.
    let is_number = text.bytes().all(|byte| byte.is_ascii_digit());
    // The end of `31 March 2027-2028` is not 20:28, but the calendar feed's `20270331T093000Z` has no colon either.
    let has_doubtful_clock =
        parts.clock.is_some() && parts.separator.is_some() && !text.contains(':');
    parts.rest.is_empty() && !is_number && !has_doubtful_clock
}

fn has_evident_year(parts: &Parts<'_>, may_be_short: bool) -> bool {
    match (parts.year().map(str::len), parts.separator) {
        (Some(4), _) => true,
        (Some(2), Some('/' | '.')) => may_be_short,
        // `27-02-03` has its year first in some countries, and last in others.
        (Some(2), Some('-')) => may_be_short && parts.month.is_some(),
        _ => false,
    }
}

/// Whether the day comes first, if one of the two numbers is too large for a month.
fn evident_order(parts: &Parts<'_>) -> Option<bool> {
    let date = parts.unordered()?;
    match (date.first, date.second) {
        (13..=31, 1..=12) => Some(true),
        (1..=12, 13..=31) => Some(false),
        _ => None,
    }
}

fn instant(date: NaiveDate, parts: &Parts<'_>) -> Option<Timestamp> {
    let named_offset = match parts.unknown_zones[..] {
        [] => parts.named_offset,
        // The board's pages print these two. In a log, they leave the zone to `--timezone`.
        [zone] if zone.eq_ignore_ascii_case("WET") => Some(0),
        [zone] if zone.eq_ignore_ascii_case("WEST") => Some(3_600),
        _ => return None,
    };
    let offset = match (parts.offset, named_offset.unwrap_or(0)) {
        (None, named) => named,
        (Some(offset), named) if named == 0 || named == offset => offset,
        _ => return None,
    };
    let local = date.and_time(parts.time_of_day()?).and_utc();
    let time = local.checked_sub_signed(TimeDelta::try_seconds(offset.into())?)?;
    time.try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_printed_format_is_read_back() {
        for text in [
            "2026-05-04T09:30:00.000000Z",
            "2026-05-04 09:30:00",
            " 2026-05-04 09:30:00 UTC ",
            "2026-05-04 09:30",
            "2026-05-04T09:30",
            "2026-05-04 11:30 CEST",
            "2026-05-04 15:00 GMT+5:30",
            "2026-05-04 05:30 GMT−4",
            "2026-05-04 10:30 WEST",
            "4 May 2026, 09:30 UTC",
            "04.05.2026 9:30 am",
            "20260504T093000Z",
            "Mon, 04 May 2026 09:30:00 GMT",
        ] {
            let read = Timestamp::parse_typed(text).map(|time| time.to_string());
            assert_eq!(read.as_deref(), Ok("2026-05-04T09:30:00.000000Z"), "{text}");
        }
    }

    #[test]
    fn dates_are_read_unless_ambiguous() {
        let time = Timestamp::parse_typed;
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
                .to_string()
                .contains("2027-04-03 or 2027-03-04")
        );
        for text in ["31.02.2027", "31.03.27", "03.31.2027", "soon", ""] {
            assert!(time(text).is_err(), "{text}");
        }
    }

    #[test]
    fn doubtful_times_are_refused() {
        for text in [
            "2026-05-04 09:30 IST",
            "2026-05-04 13:30 PM",
            "2026-05-04 09:30 CET+5",
            "2026-05-04 09:30 UTC tomorrow",
            "2026-05-04 09:30 UTC minus 2 hours",
            "31 March 2027-2028",
            "31.03.2027 - 01.04.27",
            "3/4/2027.",
            "20270331",
            "1969-12-31",
            "2026-05-04 09:30 GMT+",
            "2026-05-04 24:30",
            "2016-12-31 23:59:60",
            "26-05-04 09:30",
            "09:30",
        ] {
            assert!(Timestamp::parse_typed(text).is_err(), "{text}");
        }
    }
}
