//! The ledger as of a point in its history.

use clap::Args;

use super::{CliSession, each_line};
use crate::error::CliError;
use crate::exit::ExitReason;
use althing::Timestamp;
use althing::keys::MlDsaVerifier;
use althing::ledger::Moment;
use althing::ledger::clock::system_time;
use althing::ledger::past::{AsOf, HistoryPoint, NoSuchPoint, PastReplay};

/// Arguments that make a command show the state at an earlier point in the ledger's history.
#[derive(Debug, Clone, Copy, Default, Args)]
pub struct PastArgs {
    /// As of an entry number or a time, instead of now.
    #[arg(long, value_name = "SEQ|TIME", value_parser = parse_point)]
    pub at: Option<HistoryPoint>,
    /// Use only the first SEQ entries.
    #[arg(long, value_name = "SEQ")]
    pub as_known_at: Option<u64>,
}

impl PastArgs {
    /// Returns whether the question is about the past.
    pub const fn is_given(self) -> bool {
        self.at.is_some() || self.as_known_at.is_some()
    }
}

fn parse_point(text: &str) -> Result<HistoryPoint, String> {
    Ok(match text.parse()? {
        HistoryPoint::Time(start) => HistoryPoint::Time(last_instant(text, start, system_time())),
        entry @ HistoryPoint::Seq(_) => entry,
    })
}

/// Printed times are cut to the minute or the second, so an entry that is shown at 11:00:02 was made a little later.
/// Such a time therefore stands for its last microsecond. RFC 3339 times, which programs write, are exact.
fn last_instant(text: &str, start: Timestamp, now: Timestamp) -> Timestamp {
    let is_clock = |word: &&str| {
        word.contains(':')
            && word
                .bytes()
                .all(|byte| byte == b':' || byte.is_ascii_digit())
    };
    let clock = text.split_whitespace().find(is_clock).unwrap_or_default();
    let micros = match clock.matches(':').count() {
        1 => 60_000_000,
        2 => 1_000_000,
        _ => return start,
    };
    let end = Timestamp::from_micros(start.as_micros() + micros - 1).unwrap_or(start);

    // The rest of the current minute has not happened yet.
    if (start..end).contains(&now) {
        now
    } else {
        end
    }
}

impl From<NoSuchPoint> for CliError {
    fn from(error: NoSuchPoint) -> Self {
        Self::new(ExitReason::Refused, error.code(), error.to_string())
            .hint("`althing log` shows the entries with their numbers and times")
    }
}

impl CliSession {
    /// The state now, or in the past that the user asks for.
    pub fn state(&self, past: PastArgs) -> Result<Moment, CliError> {
        let asked = AsOf::new(past.as_known_at, past.at).map_err(|error| {
            let message = "--as-known-at names an entry already: give --at a time";
            CliError::usage(error.code(), message)
        })?;

        match (self.node(), asked.known) {
            (Ok(node), _) => Ok(node.state_at(asked)?),
            // The entries before the first one that this version rejects can still be replayed.
            (Err(error), Some(known))
                if matches!(error.exit, ExitReason::Illegal | ExitReason::BadSignature) =>
            {
                let mut replay = PastReplay::new(&MlDsaVerifier, known);
                each_line(&self.reader()?, |line| Ok(replay.line(line)?))?;
                Ok(Moment::past(replay, asked.judged)?)
            }
            (Err(error), _) => Err(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_printed_time_includes_its_whole_minute_or_second() {
        let now = Timestamp::parse_typed("2027-03-10T12:00:20Z").unwrap();
        for (text, expected) in [
            ("2027-03-10 11:00 UTC", "2027-03-10T11:00:59.999999Z"),
            ("10 Mar 2027, 9:00 UTC", "2027-03-10T09:00:59.999999Z"),
            ("2027-03-10 11:00:02", "2027-03-10T11:00:02.999999Z"),
            ("2027-03-10 12:00 UTC", "2027-03-10T12:00:20.000000Z"),
            ("2027-03-10 11:00:02.5", "2027-03-10T11:00:02.500000Z"),
            ("2027-03-10T11:00:02Z", "2027-03-10T11:00:02.000000Z"),
            ("2027-03-10", "2027-03-10T00:00:00.000000Z"),
        ] {
            let start = Timestamp::parse_typed(text).unwrap();
            assert_eq!(last_instant(text, start, now).to_string(), expected);
        }
    }
}
