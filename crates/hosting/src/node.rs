//! [`Node`]: an open installation, as the host, a replica or a cluster node.
//!
//! A node gathers facts from the ledger and from `store`, lets `protocol` decide, and carries out the result through
//! `replica` and `transport`. Every call blocks, and reads the time from the ledger's clock. The command line and the
//! server only parse and format around it, so simulations run the same code.
//!
//! This file has the struct, and the methods for pinned heads. The other methods are in one file per job, listed
//! below. `basics.rs` adds checks and events. `driver/follower.rs` adds [`Node::follow`], which runs the syncs and
//! exchanges in the background.
//!
//! A ballot passes through [`actions`], [`submit`], [`gate`] and [`record`], which is a good order to read them in.
//!
//! # The order of the locks
//!
//! A thread that holds one of [`Node`]'s mutexes may take only those further down this list:
//!
//! 1. `attempts`, which is held during a sync;
//! 2. `follower` or `sender`, which are held during a request to the host;
//! 3. `changing`;
//! 4. `receiver` or `collecting`;
//! 5. `heads`;
//! 6. `gate`;
//! 7. `pins`, `snapshot` and the caches in `peers`, `acknowledgements`, `freshness`, `rotations` and `confirming`.
//!
//! The file locks, which other processes share, are either only tried or have a timeout, so they can't deadlock.
//!
//! # Opening and reporting
//!
//! | module | job |
//! | --- | --- |
//! | [`builder`] | opens an installation, or joins a group |
//! | [`database`] | fills the cache of a database, and delivers the statements that the database has not taken yet |
//! | [`former_database`] | closes a database that the group has left in an election |
//! | [`second_server`] | warns when two servers are active on one database |
//! | [`snapshot`] | updates the snapshot, and replays a server's whole ledger in the background |
//! | [`report`] | lists the unrecorded statements, the pending stops and the members that a stop would reach |
//! | [`parts`] | wraps a node for the operations that only Althing's own programs need, which are not stable API |
//! | [`error`] | defines [`NodeError`] |
//!
//! # Signing and writing
//!
//! | module | job |
//! | --- | --- |
//! | [`actions`] | prepares and commits plans, which is the only way to sign a proposal, a ballot or a withdrawal |
//! | `actions/dating.rs` | chooses a statement's date |
//! | [`host_clock`] | measures how far the host's clock is from this machine's |
//! | `actions/prepare.rs` | gathers the facts for a plan |
//! | `actions/commit.rs` | signs a plan's drafts, and submits them |
//! | `actions/stop.rs`, `actions/stop_outcome.rs` | sign a stop, and work out how far it has come |
//! | `actions/stop_wording.rs` | puts that into words |
//! | `actions/stop_delivery.rs`, [`sending`] | get a stop to a server, and then into the ledger |
//! | [`delivery`] | works out who has a stop's ballots |
//! | [`stop_watcher`] | lets a person at a terminal follow a stop, and end its waits |
//! | [`submit`] | sends signed statements to this ledger, the host or the cluster |
//! | [`anchors`] | anchors the records in the ledger, and verifies them against their anchors |
//! | [`gate`] | checks whether the host may write: its key, its history, its clock and its wait after starting |
//! | [`record`] | writes to the host's ledger; no other file submits statements to it |
//!
//! # Replication and failover
//!
//! | module | job |
//! | --- | --- |
//! | [`sync`] | catches up with the host, and does one step of the background work |
//! | [`slow_host`] | decides when a stop gives up on syncing with a slow host |
//! | [`requests`] | answers replicas' logins and requests for entries and checkpoints, and takes back lost entries |
//! | [`election`] | stands for host, signs for a candidate, and resumes hosting |
//! | [`restoring`] | collects the replicas' reports that end a host's wait after a restore |
//! | [`freshness`] | tracks for how long the host could have missed a revocation |
//! | [`cut_off`] | stores when the installation was last in touch, and tries to get in touch before a refusal |
//! | [`reliance`] | tracks whether this process, or another one of the directory, has recently reached the group |
//! | [`key_health`] | reports a replica whose keys or token no longer let it receive stops |
//!
//! # Peers and the cluster
//!
//! | module | job |
//! | --- | --- |
//! | [`gossip`] | chooses the peers, and runs an exchange with each |
//! | [`exchange`] | builds the messages of an exchange, and stores what arrives |
//! | [`polling`] | answers the peers' long polls, and takes the stops in the replies to its own |
//! | [`shared_use`], [`list_exchange`] | sign, read and trade the lists of the grants that the members use |
//! | [`cluster`] | submits through the socket of the cluster node's process |
//! | [`mesh`], [`heartbeats`] | exchange stops and heartbeats over the cluster's own connections |
//!
//! # Confirmations and receipts
//!
//! | module | job |
//! | --- | --- |
//! | [`leasing`] | stores the leases of enforcement points |
//! | [`confirm`] | turns the leases into records and signed confirmations |
//! | `confirm/identity.rs`, `confirm/machines.rs` | identify this installation, and track the member's other machines |
//! | `confirm/listing.rs` | makes this machine known to the others before its first model starts |
//! | `confirm/database.rs` | keeps a member with machines on a database from confirming |
//! | `confirm/forwarding.rs` | sends the leases of a replica with a token to its server |
//! | [`outcomes`] | collects all members' confirmations, and sums them up for each stop |
//! | [`cosigning`] | collects the cosigned checkpoints that receipts need |
//! | [`receipts`] | waits for a stop and its confirmations, and completes a receipt |

// These come first, because rustdoc lists the methods of `Node` in the order of their modules.
mod actions;
mod submit;
mod sync;

mod anchors;
mod builder;
mod cluster;
mod confirm;
mod copied_confirmations;
pub(crate) mod cosigning;
mod cut_off;
mod database;
mod delivery;
mod election;
mod error;
mod exchange;
mod former_database;
mod freshness;
mod gate;
mod gossip;
mod heartbeats;
mod host_clock;
mod key_health;
mod leasing;
mod list_exchange;
mod mesh;
mod outcomes;
mod parts;
mod polling;
mod receipts;
mod record;
mod reliance;
mod report;
mod requests;
mod restoring;
mod second_server;
mod sending;
mod servers;
mod shared_use;
mod slow_host;
mod snapshot;
mod stop_watcher;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::AtomicBool;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::sync::{Arc, OnceLock, Weak};

use parking_lot::Mutex;

use crate::error::CopyError;
use crate::heads::SignedHeads;
use crate::protocol::situation::Situation;
use crate::replica::{Replica, Settings};
use crate::store::installation::pins::Pins;
use crate::store::installation::restored;
use crate::store::place::followed_host;
use crate::transport::breaker::Breaker;
use althing::authorization::{HeadError, Installation, PinnedHeads, Role};
use althing::internal::side_files::CLUSTER;
use althing::internal::stalls;
use althing::ledger::LedgerView;
use althing::{Digest, Head, Ledger, LedgerError, Subscription, Timestamp};

pub use actions::{
    AlsoSigned, Committed, EarlierAttempt, KeptStop, OtherStop, Plans, StopOutcome, StopRequest,
    StopSummary, Submission,
};
pub use anchors::{AnchorOccasion, AnchorProgress, NextAnchor};
pub use builder::{JoinOptions, NodeBuilder, Serving};
pub(crate) use confirm::NextRound;
pub use confirm::{Original, OtherMachine, PythonHoldup, note_move_to_database, set_original};
pub use copied_confirmations::{CopiedConfirmations, confirmation_files};
pub use election::{Election, check_address};
pub use error::{Declined, NodeError};
pub(crate) use exchange::ExchangeMode;
pub use former_database::AbandonedDatabase;
pub(crate) use freshness::HEARTBEAT;
pub use heartbeats::FindVotingKey;
pub use leasing::OpenLease;
pub use mesh::Mesh;
pub use outcomes::ConfirmedStop;
pub use parts::{ClusterRole, Elections, EnforcementPoints, Replication, ledger_dir};
pub use receipts::{CompletedReceipt, CompletionError, Receipts, RecordedStop};
pub use report::{HostAbsence, NodeReport, Reach};
pub use shared_use::UseLists;
pub use snapshot::BackgroundReplay;
pub use stop_watcher::StopWatcher;
pub use sync::{SyncOptions, SyncPurpose, SyncReport};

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
    settings: Settings,
    options: builder::Options,
    ledger: Ledger,
    local: Installation,
    /// True if the files are a cache of a database, and so must not be written directly.
    is_cache: bool,
    pins: Option<Mutex<Pins>>,
    /// The directory of `pins`, for work that must not hold their mutex.
    pub(crate) pinned_heads: Option<PinnedHeads>,
    snapshot: Mutex<snapshot::LastUpdate>,
    /// For subscriptions, which may outlive the caller's handle.
    this: OnceLock<Weak<Self>>,
    /// True once the host's key has been found here. This process may then go on recording even if the key is rotated
    /// elsewhere.
    is_entitled: AtomicBool,
    /// Fetches entries from the host.
    follower: Mutex<Replica>,
    /// Sends statements to the host. It is separate from `follower`, so that a slow submission delays no revocation.
    sender: Mutex<Replica>,
    /// Stores the entries that peers supply, even while `follower` and `sender` wait for the host.
    receiver: Mutex<Replica>,
    heads: Mutex<SignedHeads>,
    gate: Mutex<gate::Gate>,
    /// Held while an election, a restore or a peer changes the ledger.
    changing: Mutex<()>,
    /// Held while kept ballots are recorded, so that no deadline comes in between.
    collecting: Mutex<()>,
    host_clock: Mutex<Option<host_clock::ClockReading>>,
    peers: gossip::Peers,
    acknowledgements: delivery::Acknowledgements,
    watcher: Mutex<Weak<StopWatcher>>,
    freshness: freshness::Freshness,
    attempts: cut_off::Attempts,
    /// The entries that replaced the keys with which machines have tried to log in, by term and key fingerprint.
    rotations: Mutex<BTreeMap<(u64, Digest), Option<u64>>>,
    confirming: confirm::Confirming,
    /// Only a server has this, and only a server hosts in the background.
    server: Option<builder::Server>,
}

impl Node {
    /// The open ledger, for its state and for [`Records`](althing::Records). Write through [`submit`](Self::submit).
    #[must_use]
    pub const fn ledger(&self) -> &Ledger {
        &self.ledger
    }

    /// How this installation gets its entries.
    #[must_use]
    pub fn role(&self) -> Role {
        self.local().role()
    }

    /// Verifies that the ledger continues the heads that were pinned for it, and durably pins the current one. Opening,
    /// syncing, writing and [`authorize`](Self::authorize) pin too, but neither fail for it nor wait for an fsync.
    ///
    /// # Errors
    /// After a [rollback](HeadError::is_rollback), grants are unavailable until the ledger has caught up.
    pub fn pin(&self) -> Result<(), HeadError> {
        self.pin_unsynced()?;
        self.pinned_heads.iter().try_for_each(PinnedHeads::sync)
    }

    /// As [`pin`](Self::pin), for a caller that syncs the pins after it has answered.
    pub(crate) fn pin_unsynced(&self) -> Result<(), HeadError> {
        let Some(pins) = &self.pins else {
            return Ok(());
        };
        let pinned = if self.options.is_offline {
            pins.lock().verify(&self.ledger, self.dir())
        } else {
            let advanced = pins.lock().advance(&self.ledger, self.dir());
            advanced.inspect(|()| self.update_snapshot_if_due())
        };
        match pinned {
            // A restored installation knows that it lacks entries. It allows nothing, but must be able to stop things.
            Err(error) if error.is_rollback() && restored::is_waiting(self.dir()) => Ok(()),
            pinned => pinned,
        }
    }

    /// Pins the last known head. Unlike [`pin`](Self::pin), this never waits for the snapshot to be updated.
    pub(crate) fn pin_if_new(&self) {
        let (Some(pins), Some(view)) = (&self.pins, self.ledger.last_view()) else {
            return;
        };
        if self.options.is_offline || stalls::is_stalled() {
            return;
        }
        pins.lock()
            .advance_once(view.head, &self.ledger, self.dir());
    }

    pub(crate) fn has_head_to_pin(&self) -> bool {
        let (Some(pins), Some(view)) = (&self.pins, self.ledger.last_view()) else {
            return false;
        };
        // A thread that has the mutex is pinning already, and may hang on the disk.
        !self.options.is_offline && pins.try_lock().is_some_and(|pins| pins.is_new(view.head))
    }

    /// Runs `work` on another thread, so that the caller can still answer if the disk stalls. It then returns false.
    pub(crate) fn run_unless_stalled(&self, work: fn(&Self)) -> bool {
        if stalls::is_stalled() {
            return false;
        }
        let node = self.this.get().cloned().unwrap_or_default();
        let (running, ended) = channel::<()>();
        let run = move || {
            if let Some(node) = node.upgrade() {
                work(&node);
            }
            drop(running);
        };
        if crate::threads::detach("disk", run).is_err() {
            work(self);
        }
        while ended.recv_timeout(std::time::Duration::from_secs(1))
            == Err(RecvTimeoutError::Timeout)
        {
            if stalls::is_stalled() {
                return false;
            }
        }
        true
    }

    /// Ends every stream of [`events`](Self::events) once it has delivered what is recorded, and records nothing more.
    /// Drop the [`Follower`](crate::Follower) too.
    pub fn close(&self) {
        self.ledger.close();
    }

    pub(crate) fn subscribe(&self, after: Head) -> Subscription {
        let entries = self.ledger.subscribe(after);
        match self.this.get().and_then(Weak::upgrade) {
            Some(node) if self.server.is_none() => {
                entries.recording_with(move || node.record_deadlines_for_subscriber())
            }
            // A server records them itself, once it has heard from its replicas.
            _ => entries.read_only(),
        }
    }

    /// The random id of this server process.
    pub(crate) fn instance(&self) -> Option<&str> {
        Some(&self.server.as_ref()?.instance)
    }

    /// Returns whether this directory follows no host and is in no cluster. That is also true of a copy of a host's
    /// directory; [`role`](Self::role) tells the two apart.
    #[must_use]
    pub fn is_host(&self) -> bool {
        matches!(followed_host(self.dir()), Ok(None)) && !CLUSTER.exists(self.dir())
    }

    fn situation(&self) -> Situation {
        Situation::of(self.role(), self.server.is_some(), self.is_cache)
    }

    pub(crate) fn dir(&self) -> &Path {
        &self.settings.dir
    }

    pub(crate) fn breaker(&self) -> Option<&Breaker> {
        self.settings.breaker.as_deref()
    }

    pub(crate) const fn is_cache(&self) -> bool {
        self.is_cache
    }

    pub(crate) const fn is_offline(&self) -> bool {
        self.options.is_offline
    }

    /// The current view of the ledger or, if the ledger can't be read, the last view that could.
    fn latest_view(&self) -> Result<Arc<LedgerView>, NodeError> {
        let view = self.ledger.view();
        Ok(view.or_else(|error| self.ledger.last_view().ok_or(error))?)
    }

    /// The view for exchanges with peers. A server that can't read its database still passes stops on.
    fn view_for_peers(&self) -> Result<Arc<LedgerView>, NodeError> {
        match self.ledger.view() {
            Err(error) if matches!(*error, LedgerError::Behind) => self.latest_view(),
            view => Ok(view?),
        }
    }

    const fn local(&self) -> &Installation {
        &self.local
    }

    /// The time for replication. A time that the caller has given (`--now`) dates entries, but never a checkpoint or a
    /// login.
    pub(crate) fn now(&self) -> Timestamp {
        match self.options.given_time {
            Some(_) => althing::ledger::clock::system_time(),
            None => self.ledger.now(),
        }
    }

    /// Runs `work` on a replica, starting from this node's view of the ledger, and then makes the changes visible to
    /// the node's readers.
    fn with<T>(
        &self,
        replica: &mut Replica,
        work: impl FnOnce(&mut Replica) -> Result<T, CopyError>,
    ) -> Result<T, CopyError> {
        if let Ok(view) = self.ledger.view() {
            replica.copy.view = Some(LedgerView::clone(&view));
        }

        let result = work(replica);
        self.catch_up_with(replica)?;
        result
    }

    /// Makes the ledger's handle show what `replica` has stored or switched to.
    fn catch_up_with(&self, replica: &mut Replica) -> Result<(), CopyError> {
        if std::mem::take(&mut replica.copy.has_switched) {
            self.ledger.begin_anew(self.dir())?;
            if let (Some(pins), Some(view)) = (&self.pins, self.ledger.last_view()) {
                pins.lock().reset(self.dir(), view.state.ledger)?;
            }
        }

        // Reading the view wakes the subscribers. If it fails, they get the error on their own next read.
        let _ = self.ledger.view();
        Ok(())
    }

    fn into_shared(self) -> Arc<Self> {
        self.pin_if_new();
        let node = Arc::new(self);
        node.this.get_or_init(|| Arc::downgrade(&node));
        node
    }

    fn replica(&self) -> Replica {
        Replica::new(self.settings.clone())
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.ledger.join_threads();
        // Nobody is left to tell of a failure, and the pin stands unless the power fails.
        let _ = self.pinned_heads.iter().try_for_each(PinnedHeads::sync);
        self.update_snapshot();
    }
}

impl std::fmt::Debug for Node {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Node")
            .field("dir", &self.dir())
            .finish_non_exhaustive()
    }
}
