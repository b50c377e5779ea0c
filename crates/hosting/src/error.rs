//! Why replication failed.

use std::io;
use std::path::PathBuf;

use crate::local_error::LocalError;
use crate::protocol::codes;
use crate::transport::connection::HostError;
use althing::keys::KeyStoreError;
use althing::ledger::signing::SignError;
use althing::{LedgerError, LedgerId, State, Timestamp};

/// Why a replica is not up to date, or its host can't be trusted.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum CopyError {
    /// A request to the host failed.
    #[error(transparent)]
    Host(#[from] HostError),
    /// This installation has found a problem by itself.
    #[error("{0} [{code}]", code = .0.code())]
    Local(LocalError),
    /// The replica's ledger can't be used.
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    /// The host serves another group's ledger.
    #[error("expected the ledger {expected}, found {found}")]
    OtherGroup {
        /// The expected ledger id.
        expected: LedgerId,
        /// The id of the ledger that it serves.
        found: LedgerId,
    },
    /// The server is a former host.
    #[error("that server missed a failover: the host is {name}{}. Run `althing join` with the host's address; if that is the same server, run `althing join MEMBER-URL` there", url.as_ref().map_or_else(String::new, |url| format!(", at {url}")))]
    FormerHost {
        /// The name of the host.
        name: String,
        /// The host's address.
        url: Option<String>,
    },
    /// The host's history conflicts with one that it showed before.
    #[error(
        "the host forked: it shows another history than before{}. Elect a new host with `althing host stand`, \
         or accept its history with `althing join URL --discard-history`",
        proof.as_ref().map_or_else(String::new, |file| format!(
            ", and signed both (`althing submit {}` proves it to the group)", file.display()
        ))
    )]
    OtherHistory {
        /// The file with the proof, if there is one.
        proof: Option<PathBuf>,
    },
    /// A member's domain serves a head that the member did not sign.
    #[error(
        "{domain} publishes a checkpoint that {name} has not signed: someone else may control the domain"
    )]
    OtherMember {
        /// The registered domain.
        domain: String,
        /// The member's name.
        name: String,
    },
    /// A new host's history lacks entries that a majority had cosigned.
    #[error(
        "the new host's history lacks entry {0}, which a majority had cosigned. If the group accepts the loss, \
         run `althing join URL --discard-history`"
    )]
    LostSettled(u64),
    /// The host wrote something that the rules refuse.
    #[error("the host wrote an entry that the rules refuse: {0}")]
    Illegal(#[source] LedgerError),
    /// The host has not signed its head.
    #[error(
        "the checkpoint has no valid signature of the host: check the address, and that the host has its current machine key"
    )]
    Unsigned,
    /// The host's clock or this machine's is wrong.
    #[error(
        "the host's signature is dated {} in the future: its clock is wrong, or this machine's",
        althing::internal::format::elapsed(*seconds)
    )]
    FromTheFuture {
        /// The difference.
        seconds: u64,
    },
    /// The host's last signature is too old.
    #[error("the host's latest signature is from {0}: it has stopped signing, or a clock is wrong")]
    Silent(Timestamp),
    /// The host dated a new entry before a checkpoint that it had already signed without that entry.
    #[error(
        "the host dated entry {0} before a checkpoint that it had already signed without it; a host that was restored from a backup does this once"
    )]
    Backdated(u64),
    /// The member's key could not cosign the host's head.
    #[error(transparent)]
    Sign(#[from] SignError),
    /// The member's key can't be used.
    #[error(transparent)]
    Key(#[from] KeyStoreError),
    /// The host accepted a statement, but did not record it.
    #[error("the host accepted the statement twice but did not add it to the ledger")]
    Dropped,
    /// The statement is stored, and will be sent when the host answers.
    #[error(
        "the statement is signed and kept: it will be sent as soon as the {writer} accepts writes ({0})",
        writer = if .0.code().starts_with(codes::CLUSTER_PREFIX) { "cluster" } else { "host" }
    )]
    Kept(#[source] KeptCause),
    /// A file beside the replica can't be read or written.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// Why statements are not in the ledger yet. Any of a node's errors can be the cause.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct KeptCause {
    code: String,
    message: String,
    hint: Option<String>,
}

impl KeptCause {
    pub(crate) fn new(code: &str, message: impl ToString, hint: Option<&str>) -> Self {
        Self {
            code: code.to_owned(),
            message: message.to_string(),
            hint: hint.map(str::to_owned),
        }
    }

    /// The cause's stable code.
    #[must_use]
    pub fn code(&self) -> &str {
        &self.code
    }
}

impl CopyError {
    /// Returns whether a request got no reply.
    pub(crate) fn is_unreachable(&self) -> bool {
        match self {
            Self::Host(HostError::Unreachable { .. }) => true,
            Self::Kept(cause) => cause.code == codes::HOST_UNREACHABLE,
            _ => false,
        }
    }

    /// The statements are stored, because `cause` has kept them out of the ledger for now.
    pub(crate) fn kept(cause: impl Into<Self>) -> Self {
        let cause = cause.into();
        Self::Kept(KeptCause::new(cause.code(), &cause, cause.hint()))
    }

    /// What the operator can do about it, if the message doesn't say.
    #[must_use]
    pub fn hint(&self) -> Option<&str> {
        match self {
            Self::Host(HostError::Refused { hint, .. }) | Self::Kept(KeptCause { hint, .. }) => {
                hint.as_deref()
            }
            Self::Local(error) => Some(error.hint()),
            _ => None,
        }
    }

    pub(crate) fn former(state: &State) -> Self {
        Self::FormerHost {
            name: state.members.name_of(state.host.node),
            url: state.host.url.as_ref().map(ToString::to_string),
        }
    }

    /// The stable code.
    #[must_use]
    pub fn code(&self) -> &str {
        match self {
            Self::Host(error) => error.code(),
            Self::Local(error) => error.code(),
            Self::Ledger(error) => error.code(),
            Self::OtherGroup { .. } => "host.other-group",
            Self::FormerHost { .. } => "host.former",
            Self::OtherHistory { .. } => "host.two-histories",
            Self::OtherMember { .. } => "member.domain",
            Self::LostSettled(_) => "host.lost-settled",
            Self::Illegal(_) => "host.illegal",
            Self::Unsigned => "host.unsigned",
            Self::FromTheFuture { .. } => "host.clock",
            Self::Silent(_) => codes::HOST_SILENT,
            Self::Backdated(_) => "host.backdated",
            Self::Sign(error) => error.code(),
            Self::Key(error) => error.code(),
            Self::Dropped => "host.dropped",
            Self::Kept(_) => codes::HOST_KEPT,
            Self::Io(_) => "copy.io",
        }
    }

    /// Returns whether the host broke a rule, as opposed to being unreachable.
    #[must_use]
    pub const fn is_misconduct(&self) -> bool {
        matches!(
            self,
            Self::OtherHistory { .. }
                | Self::LostSettled(_)
                | Self::Illegal(_)
                | Self::Dropped
                | Self::Backdated(_)
        )
    }

    /// An invalid reply that the host has not signed. Anyone on the network could have sent it, so it is not
    /// misconduct.
    pub(crate) fn unverified(problem: impl ToString) -> Self {
        Self::Host(HostError::Malformed {
            url: "the host's address".to_owned(),
            problem: problem.to_string(),
        })
    }
}

impl From<LocalError> for CopyError {
    fn from(error: LocalError) -> Self {
        Self::Local(error)
    }
}
