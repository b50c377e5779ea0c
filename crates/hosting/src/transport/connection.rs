//! The requests that members send to the host.

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::history::RestoredEntries;
use crate::peers::{PeerRequest, PollReply, StopFeed, SyncMessage};
use crate::protocol::codes;
use crate::protocol::leases::{Lease, ReplicaReport};
use crate::store::confirmations::Holdings;
use althing::internal::confirmation::Confirmation;
use althing::rules::statements::HostElection;
use althing::values::merkle::ConsistencyProof;
use althing::{Checkpoint, Command, Digest, NodeId, Signed, Timestamp};

/// A connection that threads can share.
pub type Connection = Arc<dyn HostConnection + Send + Sync>;

/// Connects to an address by other means than HTTP.
pub type Connector = Arc<dyn Fn(&str) -> Connection + Send + Sync>;

/// The point at which all nodes of a cluster start.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct ClusterStart {
    /// The number of entries.
    pub entries: u64,
    /// The first consensus height; `None` for a cluster that began with the original protocol.
    pub first_height: Option<u64>,
}

/// The checkpoint that a caller has already.
#[derive(Debug, Clone, Copy)]
pub struct SeenSigners {
    /// The caller's member, if it has one.
    pub caller: Option<NodeId>,
    /// A hash of the head and its signers.
    pub tag: Digest,
}

/// A connection to a host. Its responses are untrusted, and callers verify them.
pub trait HostConnection {
    /// The lines after an entry, in whole batches; empty if nothing is recorded within `wait`.
    ///
    /// # Errors
    /// [`HostError`], as for every method of this trait.
    fn entries(&self, after: u64, wait: Duration) -> Result<Vec<u8>, HostError>;

    /// The host's last signed head, with its cosignatures. If the head and its signers still have the tag in `seen`,
    /// the server may send only the host's signature and the caller's.
    fn checkpoint(&self, seen: Option<SeenSigners>) -> Result<Checkpoint, HostError>;

    /// Adds signatures to the host's head, and returns it with at least the host's signature and the caller's.
    fn cosign(&self, caller: NodeId, checkpoint: &Checkpoint) -> Result<Checkpoint, HostError>;

    /// Submits a statement, and returns the numbers of the entries that it produced.
    fn submit(&self, command: &Command) -> Result<Vec<u64>, HostError>;

    /// Asks the host to record the state, for receipts.
    fn record_state(&self) -> Result<(), HostError>;

    /// A consistency proof that the host's first `to` entries extend its first `from`.
    fn consistency(&self, from: u64, to: u64) -> Result<ConsistencyProof, HostError>;

    /// The failover for which this member is collecting signatures.
    fn candidacy(&self) -> Result<HostElection, HostError>;

    /// Submits signatures for that candidacy. The failover happens once there are enough.
    fn elect(&self, election: &HostElection) -> Result<HostElection, HostError>;

    /// Returns entries to a host that lost them, and learns how many it has now.
    fn restore(&self, entries: &RestoredEntries) -> Result<u64, HostError>;

    /// The random id of the server process that answers, if it states one.
    fn instance(&self) -> Option<String> {
        None
    }

    /// How many seconds the server's clock was ahead of this machine's in its last reply, if known.
    fn clock_offset(&self) -> Option<i64> {
        None
    }

    /// The checkpoints that the server has kept after changes of members, for receipts.
    fn kept_checkpoints(&self) -> Result<Vec<Checkpoint>, HostError> {
        Ok(Vec::new())
    }

    /// For how long the host could have missed a revocation, if the server said so with its last checkpoint.
    #[doc(hidden)]
    fn isolation(&self) -> Option<Duration> {
        None
    }

    /// For how long the server had been out of touch with the group, if it said so with its last checkpoint. Unlike its
    /// [`isolation`](Self::isolation), this is short while the host is down and enough peers answer.
    #[doc(hidden)]
    fn time_out_of_touch(&self) -> Option<Duration> {
        None
    }

    /// Makes the requests that are under way fail, and all later ones.
    #[doc(hidden)]
    fn shut_down(&self) {}

    /// Whether this side has ended a wait of its own accord, so that a failure says nothing about the server.
    #[doc(hidden)]
    fn has_given_up(&self) -> bool {
        false
    }

    /// Trades pending stops, entries, elections and addresses with a member's server.
    #[doc(hidden)]
    fn exchange(&self, _request: &PeerRequest) -> Result<SyncMessage, HostError> {
        Err(unsupported())
    }

    /// Waits until the peer's summary no longer has the tag `seen`. `ticket` and `token` are from the last exchange.
    /// With the token, the reply also has the new statements.
    #[doc(hidden)]
    fn poll(
        &self,
        _member: NodeId,
        _ticket: Digest,
        _token: Option<Digest>,
        _seen: Digest,
    ) -> Result<PollReply, HostError> {
        Err(unsupported())
    }

    /// The complete pending stops. With `seen`, it waits until they no longer have that tag. `now` is the caller's time.
    #[doc(hidden)]
    fn stops(&self, _seen: Option<Digest>, _now: Timestamp) -> Result<StopFeed, HostError> {
        Err(unsupported())
    }

    /// The confirmations that `has` lacks, of the stops that it names.
    #[doc(hidden)]
    fn confirmations(&self, _has: &Holdings) -> Result<Vec<Signed<Confirmation>>, HostError> {
        Err(unsupported())
    }

    /// Where the cluster of this server's node began.
    #[doc(hidden)]
    fn cluster_start(&self) -> Result<ClusterStart, HostError> {
        Err(unsupported())
    }

    /// Sends the leases of a replica with a token to its server. `now` is the caller's time.
    #[doc(hidden)]
    fn hold(
        &self,
        _leases: &[Lease],
        _report: Option<&ReplicaReport>,
        _now: Timestamp,
    ) -> Result<(), HostError> {
        Err(unsupported())
    }
}

fn unsupported() -> HostError {
    HostError::Malformed {
        url: "the server".to_owned(),
        problem: "it does not exchange stops".to_owned(),
    }
}

/// Why a request to a host failed.
#[derive(Debug, Clone, thiserror::Error)]
#[non_exhaustive]
pub enum HostError {
    /// The host can't be reached.
    #[error("{} can't be reached: {problem}", without_password(url))]
    Unreachable {
        /// The address.
        url: String,
        /// The problem.
        problem: String,
        /// The stable error code in its response, if it answered that it can't serve now.
        cause: Option<String>,
    },
    /// The host refused the request.
    #[error("{} says: {detail} [{code}]", without_password(url))]
    Refused {
        /// The address.
        url: String,
        /// The stable error code in its response.
        code: String,
        /// The reason.
        detail: String,
        /// The host's hint.
        hint: Option<String>,
    },
    /// The host returned an invalid response.
    #[error("{} returned an invalid response: {problem}", without_password(url))]
    Malformed {
        /// The address.
        url: String,
        /// The problem.
        problem: String,
    },
    /// The address can't be used.
    #[error("{}: {problem}", without_password(url))]
    Address {
        /// The address.
        url: String,
        /// What was expected instead.
        problem: &'static str,
    },
}

/// Why a server's address is refused if it has an `@`.
pub const NO_PASSWORD: &str = "expected an address without a user or password";

/// An address as it may be shown. It hides everything up to the last `@`, because a password in a malformed address can
/// hold any character.
#[must_use]
pub fn without_password(url: &str) -> String {
    let Some((hidden, rest)) = url.rsplit_once('@') else {
        return url.to_owned();
    };
    match hidden.split_once("://") {
        Some((scheme, _)) if !scheme.contains(':') => format!("{scheme}://***@{rest}"),
        _ => format!("***@{rest}"),
    }
}

impl HostError {
    /// The stable code.
    #[must_use]
    pub fn code(&self) -> &str {
        match self {
            Self::Unreachable { .. } => codes::HOST_UNREACHABLE,
            Self::Refused { code, .. } => code,
            Self::Malformed { .. } => "host.malformed",
            Self::Address { .. } => "host.address",
        }
    }

    /// Returns whether the server read the request and turned it down, as opposed to being out of reach.
    pub(crate) const fn is_refusal(&self) -> bool {
        matches!(self, Self::Refused { .. })
    }

    /// Returns whether the server answered that it was restored, and is waiting for its peers.
    pub(crate) fn is_waiting_after_restore(&self) -> bool {
        matches!(self, Self::Unreachable { cause: Some(code), .. } if code == codes::RESTORE_WAITING)
    }

    /// Returns whether the request had no token, or one that the server does not know.
    pub(crate) fn is_token_refused(&self) -> bool {
        self.code().starts_with(codes::ACCESS_TOKEN_PREFIX)
    }

    pub(crate) fn is_token_invalid(&self) -> bool {
        self.code() == codes::ACCESS_TOKEN_INVALID
    }

    /// Returns whether the server's certificate was not accepted.
    #[doc(hidden)]
    #[must_use]
    pub fn is_certificate_refused(&self) -> bool {
        matches!(self, Self::Unreachable { problem, .. } if problem.contains("certificate"))
    }

    /// Returns whether the server wants another key or token.
    #[doc(hidden)]
    #[must_use]
    pub fn is_login_refused(&self) -> bool {
        let code = self.code();
        code.starts_with(codes::SESSION_PREFIX) || code.starts_with(codes::ACCESS_PREFIX)
    }
}
