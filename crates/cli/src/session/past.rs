//! The ledger as of a point in its history.

use clap::Args;

use super::{CliSession, each_line};
use crate::error::CliError;
use crate::exit::ExitReason;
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
    HistoryPoint::parse_typed(text, system_time())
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
