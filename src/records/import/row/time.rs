//! Finds a row's time, and reports why if it is missing or ambiguous.

use std::borrow::Cow;

use super::{Row, SEARCHED_ROWS};
use crate::records::LogMember::{About, Request, Time};
use crate::records::import::log_line::unquoted;
use crate::records::import::paths::{self, first, select};
use crate::records::import::report::{Problem, excerpt};
use crate::records::import::times::{Reading, SECOND, TimeDoubt, TimeReader};
use crate::records::{LogReport, RecordMark};

/// A field that a container's log wrapper adds. It dates rows that have no time of their own.
pub(crate) const WRAPPER_TIME: &str = "althing.time";

/// Columns that hold the time of day for a separate date column. Without them, a row would be dated at midnight.
const CLOCK_NAMES: [&str; 4] = ["time", "time_of_day", "uhrzeit", "zeit"];

impl Row<'_> {
    const fn set_time(&mut self, reading: Reading) {
        self.time = Some(reading.start);
        self.precision = reading.precision;
    }

    /// Returns whether an equal row is certainly the same call. Without an id, that needs a time finer than a
    /// millisecond, because two workers often log equal rows in the same millisecond.
    pub(crate) fn is_identified(&self) -> bool {
        let Some(time) = self.time else {
            return false;
        };
        // Many formats pad whole seconds with zeros.
        let is_precise = self.precision.width < 1_000 && time.as_micros() % SECOND != 0;
        is_precise || self.get(Request).or(self.get(About)).is_some()
    }

    /// Tries `value` as the row's time, and returns whether it is certain. Otherwise it notes the reason in
    /// `time_doubt`.
    pub(super) fn accept_time(&mut self, value: &str, allows_serial: bool) -> bool {
        let times = &self.options.times;
        let (mut value, mut read) = (
            Cow::Borrowed(value),
            times.read(value, allows_serial, self.now),
        );

        // Spreadsheets often keep the date and the time of day in separate columns.
        if read == Err(TimeDoubt::Unreadable)
            && value.contains(':')
            && let Some(date) = first(self.fields, "date")
        {
            value = format!("{} {}", unquoted(&date), unquoted(&value)).into();
            read = times.read(&value, false, self.now);
        } else if value.starts_with('"')
            && !value.contains(':')
            && let Some(clock) = CLOCK_NAMES
                .iter()
                .find_map(|name| first(self.fields, name).filter(|clock| clock.contains(':')))
        {
            let joined = format!("{} {}", unquoted(&value), unquoted(&clock));
            let whole = times.read(&joined, false, self.now);
            if whole != Err(TimeDoubt::Unreadable) {
                (value, read) = (Cow::Owned(joined), whole);
            }
        }

        self.is_ambiguous = match read {
            Err(TimeDoubt::Order | TimeDoubt::Zone | TimeDoubt::ClockChange(_)) => true,
            // A clock time in a field that can't be a duration, such as a date in another language.
            Err(_) => allows_serial && value.starts_with('"') && value.contains(':'),
            Ok(_) => false,
        };
        match read {
            Ok(reading) => {
                self.set_time(reading);
                self.time_doubt = None;
            }
            Err(_) if self.time.is_some() && !self.is_ambiguous => {}
            Err(doubt) => {
                match doubt {
                    TimeDoubt::ClockChange(reading) => self.set_time(reading),
                    _ => self.time = None,
                }
                self.time_doubt = Some(format!("the time {} {doubt}", excerpt(&unquoted(&value))));
            }
        }
        read.is_ok()
    }

    pub(super) fn settle_time(&mut self, report: &mut LogReport) {
        if let Some(wrapper) = self
            .fields
            .first()
            .filter(|field| field.name == WRAPPER_TIME)
        {
            if self.time.is_none()
                && let Ok(reading) = TimeReader::default().read(wrapper.value, false, self.now)
            {
                self.set_time(reading);
            }
            self.filter.remove.push(WRAPPER_TIME);
        }

        if self.time.is_none()
            && self.time_doubt.is_none()
            && report.counts.undated < SEARCHED_ROWS
            && self.options.kind.is_judged()
            && !self.options.members.contains_key(&Time)
            && self.options.mapping.is_none()
        {
            self.time_doubt = self.overlooked_time().map(|path| {
                // Naming one entry's time would record all entries as a single call.
                let all = paths::for_all_elements(&path);
                if let (Some((list, _)), 2..) = (all.rsplit_once(".*"), select(self.fields, &all).len()) {
                    let filter = excerpt(&format!(".{list}.*").replace(".*", "[]"));
                    return format!("this row holds a list of dated entries; give each call its own row, as with `jq -c {filter} FILE`");
                }
                let path = excerpt(&path);
                format!(
                    "no time was found, but the field {path} looks like one; pass --time {path}"
                )
            });
        }

        let paths = &self.rules().time;
        let is_mapped = self.options.mapping.is_some() && !paths.is_empty();
        if is_mapped && self.time.is_none() && self.time_doubt.is_none() {
            // A mistyped path would otherwise have a whole log judged by today's grants.
            report.note(Problem::UnusedOption, "time", || {
                format!(
                    "there is no time at {paths}; correct `time` in the mapping, or remove it if the log has no times"
                )
            });
        }

        self.marks = (self.marks.with(RecordMark::Undated, self.time.is_none()))
            .with(RecordMark::DoubtfulTime, self.time_doubt.is_some());
        if let Some(doubt) = self.time_doubt.take() {
            // The row has a time that can't be read, and every verdict depends on the time.
            if self.options.mapping.is_some() && self.time.is_none() {
                self.doubt = Some((
                    super::UncertainPart::Subject,
                    "the time can't be read".to_owned(),
                ));
            }
            report.note(Problem::Time, "", || doubt);
        }
    }

    /// Looks for a time under an unknown name. Ignoring it would judge an old row by today's grants.
    fn overlooked_time(&self) -> Option<String> {
        let is_time =
            |name: &str, value: &str| self.options.times.may_be_time(name, value, self.now);
        paths::search(self.text, 6, &is_time)
    }
}
