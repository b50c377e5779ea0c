//! Replays a history as if some statements had never been made.
//!
//! Every remaining command is decided again without them, and dropped if the rules then refuse it.

use std::sync::Arc;

use serde::Serialize;

use super::state_differences::{StateDifferences, state_differences};
use crate::chain::entry::Entry;
use crate::chain::lines::LineEnding;
use crate::replay::{ReplayError, ReplayProblem, ReplaySource, UncheckedSignatures};
use crate::rules::{Command, State, decide, due};
use crate::values::id::NodeId;
use crate::values::key::SignatureVerifier;
use crate::values::time::Timestamp;

/// What to leave out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OmittedCause {
    /// One entry, which must record a signed statement.
    Entry(u64),
    /// Everything that a member signed. It keeps its membership and weight.
    Node(NodeId),
}

/// How the history would differ.
#[derive(Debug, Clone, Serialize)]
pub struct Counterfactual {
    /// The entries that were left out.
    pub left_out: Vec<u64>,
    /// The entries that the rules refuse without them.
    pub fallen_away: Vec<FallenAway>,
    /// The states that both histories lead to: `a` is the real one.
    #[serde(flatten)]
    pub states: StateDifferences,
}

/// An entry that the rules refuse in the counterfactual history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct FallenAway {
    /// The entry.
    pub seq: u64,
    /// Its operation.
    pub operation: &'static str,
    /// The code of the refusal.
    pub code: &'static str,
}

/// The reason why the counterfactual can't be computed.
#[derive(Debug, thiserror::Error)]
pub enum CounterfactualError {
    /// The real history does not replay.
    #[error(transparent)]
    Replay(#[from] ReplayError),
    /// The entry does not exist, or was derived from other entries.
    #[error(
        "entry {0} is a derived event; only signed statements such as proposals and ballots can be left out"
    )]
    NotACause(u64),
}

impl CounterfactualError {
    /// The stable code.
    #[must_use]
    pub fn code(&self) -> &'static str {
        match self {
            Self::Replay(error) => error.code(),
            Self::NotACause(_) => "counterfactual.not-a-cause",
        }
    }
}

/// Replays a history strictly, together with the one that lacks `without`.
///
/// # Errors
/// [`CounterfactualError`] if the history is refused, or `without` names nothing that could be
/// left out.
pub fn counterfactual<'a>(
    source: impl Into<ReplaySource<'a>>,
    verifier: &dyn SignatureVerifier,
    without: OmittedCause,
) -> Result<Counterfactual, CounterfactualError> {
    let source = source.into();
    let mut other_pager = (source.new_pager)();
    let (mut lines, mut replay) = source.start(verifier);
    let mut other: Option<OtherHistory> = None;

    loop {
        let unreadable = |error| ReplayError::new(0, 0, ReplayProblem::Read(error));
        let line = lines.next_line().map_err(unreadable)?;
        let Some(line) = line.filter(|line| line.ending == LineEnding::LineFeed) else {
            break;
        };
        let entry = replay.entry(line.bytes)?;
        match &mut other {
            Some(other) => other.decide_again(&entry, without),
            None => other = replay.state().map(OtherHistory::from),
        }
        if let (Some(other), Some(pager)) = (&mut other, &mut other_pager)
            && let Some(paged) = pager.after_entry(&other.state)
        {
            other.state = paged;
        }
    }

    let actual = replay.finish()?.state;
    let Some(mut other) = other else {
        return Err(CounterfactualError::NotACause(1));
    };
    match without {
        OmittedCause::Entry(seq) if other.left_out.is_empty() => {
            Err(CounterfactualError::NotACause(seq))
        }
        _ => {
            other.settle(actual.now);
            Ok(other.compare(&actual))
        }
    }
}

/// The counterfactual history, which is built alongside the real one.
struct OtherHistory {
    state: State,
    left_out: Vec<u64>,
    fallen_away: Vec<FallenAway>,
}

impl From<&Arc<State>> for OtherHistory {
    fn from(state: &Arc<State>) -> Self {
        Self {
            state: State::clone(state),
            left_out: Vec::new(),
            fallen_away: Vec::new(),
        }
    }
}

impl OtherHistory {
    /// Applies the events that are due up to `until`.
    fn settle(&mut self, until: Timestamp) {
        while let Some(next) = due(&self.state, until) {
            self.state.apply(next.at, &next.event);
        }
    }

    /// Decides an entry's command again, unless the entry is left out. Derived events are skipped, because this history
    /// derives its own.
    fn decide_again(&mut self, entry: &Entry, without: OmittedCause) {
        let Some(command) = Command::that_causes(&entry.event) else {
            return;
        };

        let is_left_out = match without {
            OmittedCause::Entry(seq) => entry.seq == seq,
            OmittedCause::Node(node) => entry.event.actor() == Some(node),
        };
        if is_left_out {
            self.left_out.push(entry.seq);
            return;
        }

        if command.follows_time() {
            self.settle(entry.timestamp);
        }

        // The replay of the real history has already checked the signatures.
        match decide(&self.state, &command, entry.timestamp, &UncheckedSignatures) {
            Ok(Some(event)) => self.state.apply(entry.timestamp, &event),
            Ok(None) => {}
            Err(refusal) => self.fallen_away.push(FallenAway {
                seq: entry.seq,
                operation: entry.event.operation(),
                code: refusal.code(),
            }),
        }
    }

    fn compare(self, actual: &State) -> Counterfactual {
        Counterfactual {
            left_out: self.left_out,
            fallen_away: self.fallen_away,
            states: state_differences(Some(actual), Some(&self.state)),
        }
    }
}
