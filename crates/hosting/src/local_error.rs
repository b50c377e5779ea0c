//! The problems that an installation finds by itself, as opposed to a server's refusals.

use std::io;

use crate::protocol::codes;
use crate::protocol::restore;
use crate::protocol::role::{BEHIND_HINT, Reason};
use crate::transport::connection::HostError;
use althing::internal::format::elapsed;

/// A problem that this installation has found by itself.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the messages say what each variant means")]
pub enum LocalError {
    #[error(
        "{earlier}, but this machine can't sync to see what has happened since, so nothing was signed"
    )]
    RepeatWithoutSync { earlier: String, is_stop: bool },
    #[error(
        "this may repeat an earlier attempt, but the store can't be read, so nothing was signed: {cause}"
    )]
    RepeatWithoutStore { cause: String },
    #[error(
        "your approval could be neither stored nor passed on, so it stops nothing on other machines"
    )]
    StopOnlyInMemory,
    #[error("your approval is signed and kept, but it has not left this machine: {cause}")]
    StopNotInDatabase { cause: String, doubts_clock: bool },
    #[error("it is evidence against {accused}, who has used up today's statements")]
    EvidenceDeferred { accused: String, code: String },

    #[error("this ledger follows no host")]
    NoHost,
    #[error("this replica follows its own server")]
    FollowsItself,
    #[error("{0}")]
    Removed(String),
    #[error("{0}")]
    UpstreamRemoved(String),
    #[error("upgrade required: the host runs a newer version ({refused})")]
    NewerHost { refused: String },
    #[error(
        "this machine is {} {} the host: one clock is wrong, so nothing but `althing stop` signs",
        elapsed(host_lead.unsigned_abs()),
        if *host_lead < 0 { "ahead of" } else { "behind" }
    )]
    ClockSkew { host_lead: i64 },
    #[error("the host added the statement, but can't sign checkpoints with the key that it has")]
    HostCannotSign,
    #[error(
        "the server has only {at_host} of this replica's {here} entries; it may have been restored from a backup"
    )]
    ServerBehind { at_host: u64, here: u64 },
    #[error("another process changed the ledger during the switch to a new history")]
    SwitchOvertaken,

    #[error("the host is {host}, and its machine key is not here")]
    NoHostKey { host: String },
    #[error("the host lacks entries: {signed}")]
    HostLacksEntries { signed: String },
    #[error(
        "a second server answers at this host's address, and the two share no logins, tokens or blocks"
    )]
    SecondServer,
    #[error(
        "{member} reports a failover to term {term}, which the members and keys in this ledger don't confirm; if the \
         group has elected a new host, run `althing join` with its address"
    )]
    UnconfirmedFailover { member: String, term: u64 },
    #[error(
        "this ledger is in a database, which joins a server only after another member has become the host"
    )]
    DatabaseCannotJoin,
    #[error("the group has left {name}, so it can't host again")]
    FormerDatabase { name: String },

    #[error("this installation was restored from a backup, and is {waiting}")]
    Restored { waiting: String },
    #[error(
        "this installation is not waiting after a restore, and later entries may still come from {}",
        peers.join(", ")
    )]
    NotWaiting { peers: Vec<String> },
    #[error("this is not a final backup, so its installation may have gone on since")]
    BackupNotFinal,
    #[error(
        "this installation is not disabled, so there is no move to cancel and nothing was changed"
    )]
    NoMoveToCancel,
    #[error("this installation may lack later entries, so it stays disabled")]
    MayLackEntries,

    #[error("{url} is not the server of a running cluster node ({cause})")]
    NotAClusterNode { url: String, cause: HostError },
    #[error("an election has ended this cluster: {signed}")]
    ClusterEnded { signed: String },
    #[error("this is a cluster node's ledger, and that server knows of no election")]
    ClusterNodeCannotJoin,
    #[error("this member's cluster node is not running: {0}")]
    ClusterNodeDown(io::Error),
    #[error("this member's cluster node did not answer: {cause}")]
    ClusterNodeSilent { cause: String },
    #[error("{message}")]
    ClusterNodeFailed { code: String, message: String },
}

impl LocalError {
    /// The stable code.
    #[must_use]
    pub fn code(&self) -> &str {
        match self {
            Self::RepeatWithoutSync { .. } | Self::RepeatWithoutStore { .. } => codes::HOST_TROUBLE,
            Self::StopOnlyInMemory | Self::StopNotInDatabase { .. } => codes::STOP_UNDELIVERED,
            Self::EvidenceDeferred { code, .. } | Self::ClusterNodeFailed { code, .. } => code,
            Self::NoHost => "replica.no-host",
            Self::FollowsItself => "host.address",
            Self::Removed(_) | Self::UpstreamRemoved(_) => codes::REPLICA_REMOVED,
            Self::NewerHost { .. } => "replica.upgrade-required",
            Self::ClockSkew { .. } => codes::CLOCK_SKEWED,
            Self::HostCannotSign => "host.unsigned",
            Self::ServerBehind { .. } | Self::HostLacksEntries { .. } => codes::HOST_BEHIND,
            Self::SwitchOvertaken => codes::LEDGER_IN_USE,
            Self::NoHostKey { .. } => "key.no-machine",
            Self::SecondServer => "server.second",
            Self::UnconfirmedFailover { .. } => "host.former",
            Self::DatabaseCannotJoin => "join.database",
            Self::FormerDatabase { .. } => "host.former-database",
            Self::Restored { .. } => Reason::Restored.code(),
            Self::NotWaiting { .. } => "restore.has-peers",
            Self::BackupNotFinal | Self::NoMoveToCancel | Self::MayLackEntries => {
                "restore.not-final"
            }
            Self::NotAClusterNode { .. } => "cluster.none",
            Self::ClusterEnded { .. } => "cluster.ended",
            Self::ClusterNodeCannotJoin => Reason::ClusterNode.code(),
            Self::ClusterNodeDown(_) => "cluster.not-running",
            Self::ClusterNodeSilent { .. } => "cluster.no-answer",
        }
    }

    /// What the operator can do about it.
    #[must_use]
    pub const fn hint(&self) -> &'static str {
        match self {
            Self::RepeatWithoutSync { is_stop: true, .. } => {
                "to stop it now, run `althing block NAME` where it is served. To ask the group again, propose it with \
                 another title"
            }
            Self::RepeatWithoutSync { .. } => {
                "try again once `althing status` says that this machine is up to date"
            }
            Self::RepeatWithoutStore { .. } => "try again once the store answers",
            Self::StopOnlyInMemory => {
                "free space on the ledger's disk and repeat the stop, or sign it on another machine"
            }
            Self::StopNotInDatabase {
                doubts_clock: true, ..
            } => {
                "if this machine's clock is right, run `althing host confirm-time` or call `Node::confirm_time`; \
                 otherwise correct it. Then repeat the stop"
            }
            Self::StopNotInDatabase { .. } => {
                "repeat the stop until it succeeds; meanwhile, `althing block` stops a subject on the machine where \
                 you run it"
            }
            Self::EvidenceDeferred { .. } => {
                "the evidence enters the ledger before any other statement tomorrow (UTC)"
            }
            Self::NoHost => "run `althing join URL`",
            Self::FollowsItself => "run `althing join` with the host's address",
            Self::Removed(_) => {
                "to keep reading, run `althing join URL --token-file FILE` with an empty --keys directory"
            }
            Self::UpstreamRemoved(_) => {
                "get a read token from a current member, and run `althing join URL --token-file FILE`"
            }
            Self::NewerHost { .. } => {
                "upgrade Althing on this machine; replication then resumes by itself"
            }
            Self::ClockSkew { .. } => {
                "correct this machine's clock, or ask the host's operator to correct theirs"
            }
            Self::HostCannotSign => {
                "after a key rotation, copy the new key's two files from `machines` in your key directory to \
                 `machines` in the host's; otherwise start a failover with `althing host stand`"
            }
            Self::ServerBehind { .. } | Self::HostLacksEntries { .. } => BEHIND_HINT,
            Self::SwitchOvertaken => "try again",
            Self::NoHostKey { .. } => {
                "name its key directory with --keys, or run `althing host stand`"
            }
            Self::SecondServer => "keep one server active, and stop the other",
            Self::UnconfirmedFailover { .. } => "ask the other members who the host is",
            Self::DatabaseCannotJoin => {
                "if the database has lost entries, keep `althing serve` running here, and a replica returns them; or \
                 run `althing export --format segments DIR` at a member, and `althing import DIR` here"
            }
            Self::FormerDatabase { .. } => {
                "move this installation into a directory with `althing backup FILE --final` and `althing restore FILE \
                 --moved --ledger DIR`, and stand there"
            }
            Self::Restored { .. } => restore::HINT,
            Self::NotWaiting { .. } => {
                "nothing needs to be given up, unless its files were put back from a snapshot; then run `althing \
                 restore --in-place` first"
            }
            Self::BackupNotFinal => {
                "make one with `althing backup --final`, or restore without --moved"
            }
            Self::NoMoveToCancel => {
                "if you have not cancelled the move yet, run this where the final backup was made"
            }
            Self::MayLackEntries => {
                "use the installation that was restored from the final backup; if there is none any more, run \
                 `althing restore --in-place` without --moved, which waits for the missing entries"
            }
            Self::NotAClusterNode { .. } => {
                "the host runs `althing cluster setup` and `althing serve` first"
            }
            Self::ClusterEnded { .. } => "run `althing join` with the new host's address",
            Self::ClusterNodeCannotJoin => {
                "to keep a replica too, join with another --ledger directory"
            }
            Self::ClusterNodeDown(_) => "`althing serve` starts it",
            Self::ClusterNodeSilent { .. } | Self::ClusterNodeFailed { .. } => {
                "see `althing cluster status`, and the node's log"
            }
        }
    }
}
