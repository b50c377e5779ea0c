//! Time zones for logs that write local time.

use std::str::FromStr;
use std::sync::Arc;

use althing::internal::records::Offsets;
use althing::records::{LogOptions, Mapping};
use jiff::fmt::temporal::DateTimeParser;
use jiff::tz::{AmbiguousOffset, TimeZone};

use crate::LogError;

/// An IANA time zone such as `Europe/Berlin`, or a fixed offset such as `+02:00`.
#[derive(Debug, Clone)]
pub struct Zone {
    name: String,
    zone: TimeZone,
}

impl FromStr for Zone {
    type Err = LogError;

    fn from_str(text: &str) -> Result<Self, LogError> {
        let message = "expected a time zone such as Europe/Berlin, UTC or +02:00";
        DateTimeParser::new()
            .parse_time_zone(text)
            .map(|zone| Self {
                name: text.to_owned(),
                zone,
            })
            .map_err(|_| LogError::new("record.timezone", message))
    }
}

impl Zone {
    /// Makes the options read times without an offset in this zone.
    #[must_use]
    pub fn apply_to(self, options: LogOptions) -> LogOptions {
        options.named_zone(self.name.clone(), self.offsets())
    }

    fn offsets(self) -> Offsets {
        Arc::new(move |seconds| {
            // A time outside this range is rejected as implausible, whatever its offset.
            let local = TimeZone::UTC
                .to_datetime(jiff::Timestamp::from_second(seconds).unwrap_or_default());
            match self.zone.to_ambiguous_timestamp(local).offset() {
                AmbiguousOffset::Unambiguous { offset } => [offset.seconds(); 2],
                AmbiguousOffset::Gap { before, after }
                | AmbiguousOffset::Fold { before, after } => [before.seconds(), after.seconds()],
            }
        })
    }
}

/// Parses the text of a mapping file.
///
/// # Errors
/// [`LogError`] with the code `record.mapping` and the line of the first mistake, or of a draft's placeholder.
pub fn read_mapping(text: &str) -> Result<Mapping, LogError> {
    Mapping::parse(text, |name| name.parse().ok().map(Zone::offsets))
        .map_err(|error| LogError::new("record.mapping", error))
}

/// As [`read_mapping`], for a preview: leaves out the entries that still have a placeholder, and also
/// returns the error that an import would give for them.
pub fn read_draft(text: &str) -> Result<(Mapping, Option<LogError>), LogError> {
    let coded = |error| LogError::new("record.mapping", error);
    let find_zone = |name: &str| name.parse().ok().map(Zone::offsets);
    let (mapping, placeholder) = Mapping::parse_draft(text, find_zone).map_err(coded)?;
    Ok((mapping, placeholder.map(coded)))
}
