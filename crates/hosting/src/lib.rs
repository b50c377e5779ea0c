//! An Althing installation: one member, the host, writes the ledger, and everyone else verifies a replica of it.
//!
//! [`Node`] opens an installation in any role. Use it to make checks, submit statements and subscribe to events. It
//! applies every safeguard: pinned heads, the host's clock and restore guards, the outbox, pending stops and peers. A
//! [`Follower`] keeps a node up to date in the background.
//!
//! The other types are the parts of replication, for programs that bring their own [`HostConnection`].
//!
#![doc = include_str!("guide.md")]
#![warn(unreachable_pub)]
#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "it is about files and connections"
)]

mod candidacy;
mod changes;
mod discarded;
mod driver;
mod error;
mod heads;
mod history;
mod keyring;
mod local_error;
mod login;
mod machine_key;
mod node;
mod owner_token;
mod peers;
mod protocol;
mod published;
mod replica;
mod restore;
mod service_client;
mod state_directory;
mod store;
#[cfg(feature = "testing")]
pub mod testing;
mod threads;
mod time;
mod transport;
mod witness;

pub use candidacy::Candidacy;
pub use driver::follower::Follower;
pub use error::{CopyError, KeptCause};
pub use heads::SignedHeads;
pub use history::RestoredEntries;
pub use local_error::LocalError;
pub use login::HostLogin;
pub use machine_key::MachineKey;
pub use node::{
    AlsoSigned, Committed, Declined, Node, NodeBuilder, NodeError, NodeReport, OtherStop, Reach,
    StopOutcome, StopRequest, Submission, SyncReport,
};
pub use protocol::stops::{StopProgress, StopState};
pub use published::compare_published;
pub use replica::copy::{CopyStatus, LedgerCopy};
pub use service_client::ServiceClient;
pub use store::place::{followed_host, known_checkpoint};
pub use store::statements::{DroppedStatement, SentStatement, dropped_statements, sent};
pub use transport::HttpReceiver;
pub use transport::connection::{HostConnection, HostError, SeenSigners};
pub use transport::http::HttpHost;

/// Shared with Althing's own server and CLI. Not part of the stable API.
#[doc(hidden)]
pub mod internal {
    pub use crate::changes::Changes;
    pub use crate::driver::worker::BackgroundWorker;
    pub use crate::node::CheckpointKeeper;
    pub use crate::node::{
        AbandonedDatabase, AnchorOccasion, AnchorProgress, EarlierAttempt, HostAbsence, KeptStop,
        NextAnchor, PythonHoldup, StopSummary, StopWatcher,
    };
    pub use crate::node::{BackgroundReplay, ConfirmedStop, FindVotingKey, Mesh, OpenLease};
    pub use crate::node::{
        ClusterRole, Election, Elections, EnforcementPoints, JoinOptions, Plans, Replication,
        Serving, SyncOptions, SyncPurpose, UseLists, check_address, ledger_dir,
    };
    pub use crate::node::{CompletedReceipt, CompletionError, Receipts, RecordedStop};
    pub use crate::node::{CopiedConfirmations, confirmation_files};
    pub use crate::node::{Original, OtherMachine, note_move_to_database, set_original};
    pub use crate::owner_token::{OwnerTokenFiles, local_addresses, owner_token};
    pub use crate::peers::{OpenPoll, PeerRequest, PollReply, StopFeed, SyncMessage};
    pub use crate::protocol::codes;
    pub use crate::protocol::delivery::StopDelivery;
    pub use crate::protocol::exchange::Summary;
    pub use crate::protocol::leases::{Lease, Point, ReplicaReport, UNLISTED, WaitingWrapper};
    pub use crate::protocol::leases::{
        LeaseToken, OutageCause, Runs, Seen, Sighting, Usage, Work, unwanted_end,
    };
    pub use crate::protocol::role::Reason;
    pub use crate::protocol::use_lists::{GroupUse, LocalUse, UseList};
    pub use crate::state_directory::state_directory;
    pub use crate::store::confirmations::Holdings;
    pub use crate::store::installation::restored::{
        Restoration, check_can_cancel_move, discard_history, mark_moved, mark_restored,
    };
    pub use crate::store::installation::roster::ReplicaId;
    pub use crate::store::leases::{RENEWAL, leases_of_token, note_revoked_token};
    pub use crate::store::place::{check_room, is_node_running, link_node_keys};
    pub use crate::store::spool::forget_spooled;
    pub use crate::transport::cluster::{ClusterStatus, RECORD_STATE};
    pub use crate::transport::connection::{ClusterStart, Connection, Connector};
    pub use crate::transport::connection::{NO_PASSWORD, without_password};
    pub use crate::transport::http::{ISOLATION_HEADER, OUT_OF_TOUCH_HEADER, http_date};
    pub use crate::transport::liveness::WRITER_BUSY_HEADER;
    pub use crate::transport::roots::trusted_authorities;
}
