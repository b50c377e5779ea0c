//! The ledger as of a point in its history.

use std::sync::Arc;

use clap::Args;

use super::{CliSession, each_line};
use crate::error::CliError;
use crate::exit::ExitReason;
use althing::authorization::Authorizer;
use althing::chain::line::Head;
use althing::keys::MlDsaVerifier;
use althing::ledger::past::{AsOf, HistoryPoint, NoSuchPoint, PastReplay};
use althing::rules::State;
use althing::values::time::Timestamp;
use althing_views::SettledState;

/// The past that is asked for: arguments of every command that shows what holds.
#[derive(Debug, Clone, Copy, Default, Args)]
pub struct PastArgs {
    /// As of an entry number or a time, instead of now.
    #[arg(long, value_name = "SEQ|TIME")]
    pub at: Option<HistoryPoint>,
    /// Use only the first SEQ entries.
    #[arg(long, value_name = "SEQ")]
    pub as_known_at: Option<u64>,
}

/// A ledger as of a point in its history.
pub struct StateAsOf {
    /// The state that was recorded.
    pub state: Arc<State>,
    /// The last entry that counts.
    pub head: Head,
    /// The time to judge at.
    pub at: Timestamp,
    /// The time up to which deadlines apply.
    until: Timestamp,
}

impl StateAsOf {
    /// The state that `authorizer` answers from at `at`.
    pub fn of(authorizer: &Authorizer, at: Timestamp) -> Self {
        let view = authorizer.view();
        Self {
            state: Arc::clone(&view.state),
            head: view.head,
            at: at.max(view.state.now),
            until: authorizer.state().now,
        }
    }

    /// The state with everything that was due by then.
    pub fn settled(&self) -> SettledState<'_> {
        SettledState::known(&self.state, self.at, self.until)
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
    pub fn state(&self, past: PastArgs) -> Result<StateAsOf, CliError> {
        let asked = AsOf::new(past.as_known_at, past.at).map_err(|error| {
            let message = "--as-known-at names an entry already: give --at a time";
            CliError::usage(error.code(), message)
        })?;
        let Some(known) = asked.known else {
            let authorizer = self.ledger()?.authorizer()?;
            return Ok(StateAsOf::of(&authorizer, authorizer.now()));
        };
        let (state, head) = self.replay_up_to(known)?;
        let at = asked.judged.unwrap_or(state.now);
        Ok(StateAsOf {
            state,
            head,
            at,
            until: at,
        })
    }

    fn replay_up_to(&self, point: HistoryPoint) -> Result<(Arc<State>, Head), CliError> {
        let verifier = MlDsaVerifier;
        let mut replay = PastReplay::new(&verifier, point);
        each_line(&self.reader()?, |line| Ok(replay.line(line)?))?;
        Ok(replay.end()?)
    }
}
