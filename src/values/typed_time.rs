//! Times as people type them, or copy them from Althing's own output.

use chrono::{DateTime, NaiveDateTime};

use super::time::{ParseTimestampError, Timestamp};

/// The formats of tables and pages, with and without seconds, and of the calendar feed.
const LAYOUTS: [&str; 3] = ["%Y-%m-%d %H:%M:%S%.f", "%Y-%m-%d %H:%M", "%Y%m%d %H%M%S"];

impl Timestamp {
    /// Parses a time in any format that Althing prints, such as `2026-05-04 09:30:00 UTC`.
    ///
    /// A time without a zone is UTC, and a date alone is its start.
    ///
    /// # Errors
    /// [`ParseTimestampError`] for any other text, including an unknown zone name.
    pub fn parse_typed(text: &str) -> Result<Self, ParseTimestampError> {
        let text = text.trim();
        Self::parse_rfc3339(text)
            .or_else(|error| Self::parse_rfc3339(&to_rfc3339(text).ok_or(error)?))
    }
}

fn to_rfc3339(text: &str) -> Option<String> {
    // Mail headers and HTTP dates.
    if let Ok(time) = DateTime::parse_from_rfc2822(text) {
        return Some(time.to_rfc3339());
    }
    let (local, offset) = match text.rsplit_once(' ') {
        Some((local, zone)) if zone.starts_with(char::is_alphabetic) => (local, offset_of(zone)?),
        _ => (text.trim_end_matches('Z'), "Z".to_owned()),
    };
    let local = local.replacen('T', " ", 1);
    let mut layouts = LAYOUTS.iter();
    let time = layouts.find_map(|layout| NaiveDateTime::parse_from_str(&local, layout).ok())?;
    Some(format!("{}T{}{offset}", time.date(), time.time()))
}

/// Converts a zone to an offset such as `+02:00`. The board's pages print European zones by name, and all others like
/// `GMT+5:30` or `GMT−4`.
fn offset_of(zone: &str) -> Option<String> {
    let zone = zone.to_ascii_uppercase().replace('−', "-");
    let offset = match zone.as_str() {
        "UTC" | "GMT" | "WET" => "+0",
        "CET" | "WEST" => "+1",
        "CEST" | "EET" => "+2",
        "EEST" => "+3",
        other => other.strip_prefix("GMT")?,
    };
    let (sign, offset) = offset.split_at_checked(1)?;
    let (hours, minutes) = offset.split_once(':').unwrap_or((offset, "00"));
    let hours: u8 = hours.parse().ok()?;
    Some(format!("{sign}{hours:02}:{minutes}"))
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
            "20260504T093000Z",
            "Mon, 04 May 2026 09:30:00 GMT",
        ] {
            let read = Timestamp::parse_typed(text).map(|time| time.to_string());
            assert_eq!(read.as_deref(), Ok("2026-05-04T09:30:00.000000Z"), "{text}");
        }
    }

    #[test]
    fn doubtful_times_are_refused() {
        for text in [
            "2026-05-04 09:30 IST",
            "2026-05-04 09:30 PM",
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
