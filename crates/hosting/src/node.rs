//! [`Node`]: an open installation, as the host, a replica or a cluster node.
//!
//! A node gathers facts from the ledger and from `store`, lets `protocol` decide, and carries out the result through
//! `replica` and `transport`. Every call blocks, and reads the time from the ledger's clock. The command line and the
//! server only parse and format around it, so simulations run the same code.
//!
//! # The parts
//!
//! `Node` only delegates: `methods.rs` documents each call, and a part implements it under the same name. Each part has
//! a folder, owns its state, and uses only the parts above it. `tests/it/architecture.rs` reads the order from this
//! table.
//!
//! | part | job |
//! | --- | --- |
//! | [`directory`] | the ledger, the settings, pinned heads, the snapshot, and the caches of keys, addresses and stops |
//! | [`confirmations`] | verifies and stores all members' confirmations, and sums them up for each stop |
//! | [`host_writer`] | decides whether the host may write, writes, and answers its replicas; failovers and restores |
//! | [`peers`] | exchanges stops, addresses and entries with the other servers, and fetches from the host |
//! | [`sender`] | gets signed statements into the ledger, and a stop's ballots to every server |
//! | [`syncer`] | runs a sync or a step of the background work, on a host, a replica, a database or a cluster |
//! | [`signer`] | prepares and commits plans, which is the only way to sign a proposal, a ballot or a withdrawal |
//! | [`confirmer`] | turns leases into signed confirmations; anchors records; collects cosignatures and receipts |
//!
//! A ballot passes through `signer/commit.rs`, `sender/submit.rs`, `host_writer/gate.rs` and `host_writer/record.rs`,
//! which is a good order to read them in. A stop also goes through `sender/sending.rs` to `peers/exchange.rs`.
//!
//! The wrappers in [`facades`] are what Althing's own programs call besides `Node`. Each of their methods is in the
//! folder of the part that it is about.
//!
//! # The order of the locks
//!
//! A thread that holds one of the parts' mutexes may take only those further down this list:
//!
//! 1. `Syncer::attempts`, which is held during a sync;
//! 2. `Syncer::follower` or `Sender::outgoing`, which are held during a request to the host;
//! 3. `Directory::changing`;
//! 4. `Peers::receiver` or `HostWriter::collecting`;
//! 5. `HostWriter::heads`;
//! 6. `HostWriter::gate`;
//! 7. `Directory::pins`, `Directory::snapshot` and the caches of all parts.
//!
//! The file locks, which other processes share, are either only tried or have a timeout, so they can't deadlock.

// This comes first, because rustdoc lists the methods of `Node` in the order of their modules.
mod methods;

mod background_replay;
mod builder;
mod committed;
mod confirmations;
mod confirmer;
mod directory;
mod error;
mod facades;
mod host_writer;
mod peers;
mod sender;
mod signer;
mod syncer;
mod timeouts;

use std::sync::Arc;

use crate::replica::Replica;
use althing::Head;
use committed::SubmitResult;
use confirmations::Confirmations;
use confirmer::StopConfirmer;
use directory::Directory;
use host_writer::HostWriter;
use peers::Peers;
use sender::Sender;
use signer::Signer;
use syncer::Syncer;

pub use background_replay::BackgroundReplay;
pub use builder::{JoinOptions, NodeBuilder, Serving};
pub use committed::{AlsoSigned, Committed, Submission};
pub use confirmations::copied_confirmations::{CopiedConfirmations, confirmation_files};
pub use confirmations::identity::{Original, set_original};
pub use confirmations::outcomes::ConfirmedStop;
pub(crate) use confirmer::NextRound;
pub use confirmer::anchors::{AnchorOccasion, AnchorProgress, NextAnchor};
pub use confirmer::cosigning::CheckpointKeeper;
pub use confirmer::leasing::OpenLease;
pub use confirmer::receipts::{CompletedReceipt, CompletionError, Receipts, RecordedStop};
pub use confirmer::shared_use::UseLists;
pub use confirmer::{OtherMachine, PythonHoldup, note_move_to_database};
pub use directory::stop_watcher::StopWatcher;
pub use error::{Declined, NodeError};
pub use facades::{ClusterRole, Elections, EnforcementPoints, Replication, ledger_dir};
pub use host_writer::election::{Election, check_address};
pub(crate) use host_writer::freshness::HEARTBEAT;
pub(crate) use peers::exchange::ExchangeMode;
pub use peers::host::SyncReport;
pub use sender::report::{HostAbsence, NodeReport, Reach};
pub use signer::{
    EarlierAttempt, KeptStop, OtherStop, Plans, StopOutcome, StopRequest, StopSummary,
};
pub use syncer::former_database::AbandonedDatabase;
pub use syncer::heartbeats::FindVotingKey;
pub use syncer::mesh::Mesh;
pub use syncer::sync::{SyncOptions, SyncPurpose};

/// An installation: a ledger directory with its keys, as the host, a replica or a cluster node.
///
/// ```no_run
/// use althing::{Context, KeyStore};
/// use althing_hosting::Node;
///
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let node = Node::builder("ledger").keys(KeyStore::new("keys")).open()?;
/// let _follower = node.follow()?;
/// match node.authorize(&"triage".parse()?, &Context::default()) {
///     Ok(answer) if answer.is_allowed() => println!("allowed"),
///     Ok(answer) => println!("denied: {}", answer.reason()),
///     Err(error) => println!("unavailable, so denied: {error}"),
/// }
/// # Ok(())
/// # }
/// ```
pub struct Node {
    pub(crate) directory: Arc<Directory>,
    pub(crate) confirmations: Arc<Confirmations>,
    pub(crate) writer: Arc<HostWriter>,
    pub(crate) peers: Arc<Peers>,
    pub(crate) sender: Arc<Sender>,
    pub(crate) syncer: Arc<Syncer>,
    signer: Arc<Signer>,
    pub(crate) confirmer: StopConfirmer,
}

impl Node {
    /// Builds each part from those above it. `follower` has opened the ledger.
    fn new(directory: Arc<Directory>, follower: Replica) -> Self {
        let confirmations = Arc::new(Confirmations::new(&directory));
        let writer = Arc::new(HostWriter::new(&directory));
        let peers = Arc::new(Peers::new(&directory, &confirmations, &writer));
        let sender = Arc::new(Sender::new(&directory, &confirmations, &writer, &peers));
        let syncer = Arc::new(Syncer::new(
            &directory,
            &confirmations,
            &writer,
            &peers,
            &sender,
            follower,
        ));
        let signer = Arc::new(Signer::new(&directory, &writer, &peers, &sender, &syncer));
        let confirmer = StopConfirmer::new(
            &directory,
            &confirmations,
            &writer,
            &peers,
            &sender,
            &syncer,
            &signer,
        );
        Self {
            directory,
            confirmations,
            writer,
            peers,
            sender,
            syncer,
            signer,
            confirmer,
        }
    }

    fn into_shared(self) -> Arc<Self> {
        self.directory.pin_if_new();
        Arc::new(self)
    }

    /// Continues from the snapshot. A state keeps every page that was ever read or changed, and only this frees them.
    fn free_pages(&self, checked: Head) {
        let Some(view) = self.directory.settings.loader.resume(Some(checked)) else {
            return;
        };
        self.directory.ledger.replace_state(view.state);
        self.syncer.renew_replica();
        self.sender.renew_replica();
        self.peers.renew_replica();
    }
}

impl std::fmt::Debug for Node {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Node")
            .field("dir", &self.directory.dir())
            .finish_non_exhaustive()
    }
}
