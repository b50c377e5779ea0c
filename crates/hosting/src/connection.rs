//! The questions that members have for whoever writes their ledger.

use std::time::Duration;

use crate::RestoredEntries;
use althing::rules::statements::HostElection;
use althing::values::merkle::ConsistencyProof;
use althing::{Checkpoint, Command};

/// The way to a host. Nothing that comes from there is believed.
pub trait HostConnection {
    /// The lines behind an entry, in whole batches; none where nothing is recorded within `wait`.
    ///
    /// # Errors
    /// [`HostError`]; so for all that is asked.
    fn entries(&self, after: u64, wait: Duration) -> Result<Vec<u8>, HostError>;

    /// The last head that the host signed, with the signatures of others.
    fn checkpoint(&self) -> Result<Checkpoint, HostError>;

    /// Adds signatures to the host's head, and returns it with all of them.
    fn cosign(&self, checkpoint: &Checkpoint) -> Result<Checkpoint, HostError>;

    /// Has a statement recorded. Returns the numbers of the entries that followed from it.
    fn submit(&self, command: &Command) -> Result<Vec<u64>, HostError>;

    /// Has the state recorded, for receipts.
    fn record_state(&self) -> Result<(), HostError>;

    /// The proof that the first `to` entries there continue the first `from`.
    fn consistency(&self, from: u64, to: u64) -> Result<ConsistencyProof, HostError>;

    /// The change of host that a member asks signatures for.
    fn candidacy(&self) -> Result<HostElection, HostError>;

    /// Hands in signatures for it. With enough of them it is carried out.
    fn elect(&self, election: &HostElection) -> Result<HostElection, HostError>;

    /// Returns entries to a host that lost them, and learns how many it has now. `None` if it doesn't support that.
    fn restore(&self, _entries: &RestoredEntries) -> Result<Option<u64>, HostError> {
        Ok(None)
    }

    /// The random id of the server process that answers, if it states one.
    fn instance(&self) -> Option<String> {
        None
    }

    /// How many seconds the server's clock was ahead of this machine's in its last reply, if known.
    fn clock_offset(&self) -> Option<i64> {
        None
    }
}

/// Why a host did not answer as it should.
#[derive(Debug, Clone, thiserror::Error)]
pub enum HostError {
    /// Nobody answers.
    #[error("{url} can't be reached: {problem}")]
    Unreachable {
        /// The address.
        url: String,
        /// The problem.
        problem: String,
    },
    /// It says no.
    #[error("{url}{}{detail} [{code}]", if url.is_empty() { "" } else { " says: " })]
    Refused {
        /// The address.
        url: String,
        /// The stable code of its answer.
        code: String,
        /// The reason.
        detail: String,
        /// Its advice.
        hint: Option<String>,
    },
    /// Its answer is not one to the question.
    #[error("{url} returned an invalid response: {problem}")]
    Malformed {
        /// The address.
        url: String,
        /// The problem.
        problem: String,
    },
    /// The address can't be used.
    #[error("{url}: {problem}")]
    Address {
        /// The address.
        url: String,
        /// The expectation.
        problem: &'static str,
    },
}

impl HostError {
    /// The stable code.
    #[must_use]
    pub fn code(&self) -> &str {
        match self {
            Self::Unreachable { .. } => "host.unreachable",
            Self::Refused { code, .. } => code,
            Self::Malformed { .. } => "host.malformed",
            Self::Address { .. } => "host.address",
        }
    }

    /// Returns whether the same request may succeed later: the host was down, busy or misconfigured, and the rules
    /// refused nothing.
    #[must_use]
    pub fn is_transient(&self) -> bool {
        const TRANSIENT: [&str; 13] = [
            "access.token-",
            "clock.",
            "file.",
            "host.behind",
            "host.kept",
            "host.standing",
            "host.starting",
            "host.trouble",
            "ledger.",
            "limit.",
            "server.",
            "session.",
            "statement.future",
        ];
        match self {
            Self::Refused { code, .. } => TRANSIENT.iter().any(|start| code.starts_with(start)),
            _ => true,
        }
    }

    pub(crate) fn is_login_refused(&self) -> bool {
        let code = self.code();
        code.starts_with("session.") || code.starts_with("access.")
    }
}
