//! The questions that members have for whoever writes their ledger.

use std::sync::Arc;
use std::time::Duration;

use crate::history::RestoredEntries;
use crate::peers::{Parcel, PeerRequest, StopFeed, Summary};
use althing::rules::statements::HostElection;
use althing::values::merkle::ConsistencyProof;
use althing::{Checkpoint, Command, Digest, NodeId};

/// A connection that threads can share.
pub type Connection = Arc<dyn HostConnection + Send + Sync>;

/// Connects to an address by other means than HTTP.
pub type Connector = Arc<dyn Fn(&str) -> Connection + Send + Sync>;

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

    /// Trades pending stops, entries, elections and addresses with a member's server.
    #[doc(hidden)]
    fn exchange(&self, _request: &PeerRequest) -> Result<Parcel, HostError> {
        Err(unsupported())
    }

    /// Waits until the peer's summary no longer has the tag `seen`. `ticket` is from the last exchange.
    #[doc(hidden)]
    fn news(&self, _member: NodeId, _ticket: Digest, _seen: Digest) -> Result<Summary, HostError> {
        Err(unsupported())
    }

    /// The complete pending stops. With `seen`, it waits until they no longer have that tag.
    #[doc(hidden)]
    fn stops(&self, _seen: Option<Digest>) -> Result<StopFeed, HostError> {
        Err(unsupported())
    }
}

fn unsupported() -> HostError {
    HostError::Malformed {
        url: "the server".to_owned(),
        problem: "it does not exchange stops".to_owned(),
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
    #[deprecated(
        since = "0.1.1",
        note = "`Node::submit` keeps a statement unless the rules refuse it"
    )]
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

    /// Returns whether the server read the request and turned it down, as opposed to being out of reach.
    pub(crate) const fn is_refusal(&self) -> bool {
        matches!(self, Self::Refused { .. })
    }

    pub(crate) fn is_login_refused(&self) -> bool {
        matches!(self.code().split_once('.'), Some(("session" | "access", _)))
    }
}
