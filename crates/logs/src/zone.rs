//! Time zones for logs that write local time.

use std::str::FromStr;

use althing::records::LogOptions;
use jiff::fmt::temporal::DateTimeParser;
use jiff::tz::{AmbiguousOffset, TimeZone};

use crate::LogError;

/// An IANA time zone such as `Europe/Berlin`, or a fixed offset such as `+02:00`.
#[derive(Debug, Clone)]
pub struct Zone(TimeZone);

impl FromStr for Zone {
    type Err = LogError;

    fn from_str(text: &str) -> Result<Self, LogError> {
        let message = "expected a time zone such as Europe/Berlin, UTC or +02:00";
        DateTimeParser::new()
            .parse_time_zone(text)
            .map(Self)
            .map_err(|_| LogError::new("record.timezone", message))
    }
}

impl Zone {
    /// Makes the options read times without an offset in this zone.
    #[must_use]
    pub fn apply_to(self, options: LogOptions) -> LogOptions {
        options.time_zone(move |seconds| {
            // A time outside this range is rejected as implausible, whatever its offset.
            let local = TimeZone::UTC
                .to_datetime(jiff::Timestamp::from_second(seconds).unwrap_or_default());
            match self.0.to_ambiguous_timestamp(local).offset() {
                AmbiguousOffset::Unambiguous { offset } => [offset.seconds(); 2],
                AmbiguousOffset::Gap { before, after }
                | AmbiguousOffset::Fold { before, after } => [before.seconds(), after.seconds()],
            }
        })
    }
}
