//! Dates as spreadsheet programs write them to CSV: in the cell's display format, such as `03-Feb-27` or `2/3/27 0:00`.

use chrono::NaiveTime;

use super::{MONTHS, number_in};

const CLOCKS: [&str; 4] = ["%H:%M", "%H:%M:%S%.f", "%I:%M %p", "%I:%M:%S %p"];

/// What a column's unambiguous dates say about the order of day and month in its other dates.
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
            if let Some(order) = evident_order(&in_full(cell))
                && !orders.contains(&order)
            {
                orders.push(order);
            }
        }
        Self { orders }
    }

    /// Whether `date` has its day first; `None` if the dates with its separator disagree, or none of them tells.
    pub(super) fn is_day_first(&self, date: &str) -> Option<bool> {
        let separator = separator(date)?;
        let mut orders = self.orders.iter().filter(|(it, _)| *it == separator);
        match (orders.next(), orders.next()) {
            (Some((_, is_day_first)), None) => Some(*is_day_first),
            _ => None,
        }
    }
}

fn separator(date: &str) -> Option<char> {
    date.chars().find(|letter| "/.-".contains(*letter))
}

/// The separator of a date that can be read in only one way, and whether its day comes first.
fn evident_order(date: &str) -> Option<(char, bool)> {
    let separator = separator(date)?;
    let numbers = date.split(separator).map(|part| part.trim().parse().ok());
    match numbers.collect::<Option<Vec<u32>>>()?[..] {
        [13..=31, 1..=12, 1000..=9999] => Some((separator, true)),
        [1..=12, 13..=31, 1000..=9999] => Some((separator, false)),
        _ => None,
    }
}

/// A date without its time of day, and with all four digits of its year. Any other text is left as it is.
pub(super) fn in_full(text: &str) -> String {
    let text = Vec::from_iter(text.split_whitespace()).join(" ");
    let date = without_clock(&text);
    let Some(separator) = separator(date) else {
        return date.to_owned();
    };

    let is_month = |word: &str| number_in(MONTHS, &word.to_ascii_lowercase()).is_some();
    let parts = Vec::from_iter(date.split(separator));
    let ends_with_year = match parts[..] {
        [month, _] => separator == '-' && is_month(month),
        [first, _, _] if first.len() == 4 => false,
        // `27-02-03` has its year first in some countries, and last in others.
        [_, month, _] => separator != '-' || is_month(month),
        _ => false,
    };
    match date.rsplit_once(separator) {
        // Excel itself takes `30` for 1930, but no review is that old.
        Some((start, year)) if ends_with_year && is_short_year(year) => {
            format!("{start}{separator}20{year}")
        }
        _ => date.to_owned(),
    }
}

fn is_short_year(text: &str) -> bool {
    text.len() == 2 && text.bytes().all(|byte| byte.is_ascii_digit())
}

fn without_clock(text: &str) -> &str {
    for (position, _) in text.match_indices(' ') {
        let clock = &text[position + 1..];
        let mut layouts = CLOCKS.iter();
        if layouts.any(|layout| NaiveTime::parse_from_str(clock, layout).is_ok()) {
            return text[..position].trim_end_matches(',');
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::input::review_date;
    use crate::text::date;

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
