//! Opening an installation, or joining a group.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use parking_lot::Mutex;

use super::directory::Directory;
use crate::machine_key::MachineKey;
use crate::node::peers::second_server::SecondServer;
use crate::node::syncer::database::{
    date_cache_by_last_entry, explain_refused_row, fill_empty_cache,
};
use crate::node::syncer::former_database::ClosingAttempt;
use crate::node::{Node, NodeError, SyncReport};
use crate::replica::{Replica, Settings};
use crate::state_directory::state_directory;
use crate::store::installation::pins::Pins;
use crate::store::place::{followed_host, is_same_url};
use crate::threads::Executor;
use crate::transport::connection::Connector;
use althing::authorization::PinnedHeads;
use althing::internal::closing::is_closed;
use althing::internal::ledger::OnProgress;
use althing::internal::storage::check_exists;
use althing::ledger::{LedgerObserver, LedgerOptions, LedgerView};
use althing::storage::{OpenError, Upstream};
use althing::{Digest, KeyStore, Ledger, LedgerId, Seconds, Timestamp};

/// The options of a [`Node`].
#[must_use]
pub struct NodeBuilder {
    pub(crate) settings: Settings,
    options: Options,
    ledger_options: LedgerOptions,
    pinned_heads: Option<PinnedHeads>,
    max_staleness: Option<Seconds>,
    pub(crate) group: Option<LedgerId>,
    database: Option<Arc<dyn Upstream>>,
    is_cache_current: bool,
    verifies_all: bool,
    /// A verified view of the directory to continue from.
    view: Option<LedgerView>,
}

pub(super) struct Options {
    pub(super) is_offline: bool,
    pub(super) allows_private_peers: bool,
    /// A time that the caller has given, to use instead of the clock for statements and entries.
    pub(super) given_time: Option<Timestamp>,
    /// Further stores in which to look for the host's key.
    pub(super) other_keys: Option<KeyStore>,
    /// How long a write waits for a starting host, or for its own date.
    pub(super) write_timeout: Duration,
}

/// How to join a server.
#[derive(Debug, Default)]
pub struct JoinOptions<'a> {
    /// A read token, instead of a member's key.
    pub token: Option<&'a str>,
    /// The machine key to cosign with, if not the one that the ledger names.
    pub key: Option<MachineKey>,
    /// Accept the server's history even if it lacks signed entries.
    pub discards_history: bool,
}

/// What a server adds to its node.
#[derive(Default)]
pub struct Serving {
    /// The address to announce to the other members.
    pub url: Option<String>,
    /// The machine key to start with.
    pub key: Option<MachineKey>,
    /// Notified of new entries and of failed writes.
    pub observer: Option<Arc<dyn LedgerObserver>>,
    /// Called whenever peers or replicas with a token have something new to fetch.
    pub on_news: Option<Box<dyn Fn() + Send + Sync>>,
}

pub(super) struct Server {
    pub(super) instance: String,
    /// The secret from which the peers' tickets for polling are derived.
    pub(super) secret: Digest,
    pub(super) url: Option<String>,
    /// The followed address, once it is known not to be this server's own.
    pub(super) other_url: Mutex<Option<String>>,
    pub(super) started_at: Timestamp,
    /// True once the server has kept an anchor for its next start.
    pub(super) is_closing: AtomicBool,
    pub(super) second_server: Mutex<SecondServer>,
    pub(super) closing: Mutex<Option<ClosingAttempt>>,
    pub(super) on_news: Option<Box<dyn Fn() + Send + Sync>>,
}

impl NodeBuilder {
    pub(crate) fn new(dir: &Path) -> Self {
        let builder = Self {
            settings: Settings::new(dir, None),
            options: Options {
                is_offline: false,
                allows_private_peers: false,
                given_time: None,
                other_keys: None,
                write_timeout: Duration::from_secs(15),
            },
            ledger_options: LedgerOptions::default(),
            pinned_heads: None,
            max_staleness: None,
            group: None,
            database: None,
            is_cache_current: false,
            verifies_all: false,
            view: None,
        };
        builder.pinned_heads(state_directory(None).ok().map(PinnedHeads::new))
    }

    /// A member's keys, to log in, cosign and reach peers with. A host's directory then takes writes only if the
    /// host's machine key is among them. The same holds for the cache of a [`database`](Self::database).
    pub fn keys(mut self, keys: KeyStore) -> Self {
        self.settings.keys = Some(keys);
        self
    }

    /// The state directory, in which the node pins its head to detect a rollback, and keeps a snapshot so that opening
    /// replays only the latest entries. The snapshot determines answers: keep this directory private, and out of the
    /// ledger's backups.
    ///
    /// The default is that of the `althing` command: `ALTHING_STATE`, or else `~/.local/state/althing`. With `None`, or
    /// if this user has no such directory, the node notices no rollback.
    pub fn pinned_heads(mut self, heads: impl Into<Option<PinnedHeads>>) -> Self {
        self.pinned_heads = heads.into();
        let heads = self.pinned_heads.as_ref();
        let dir = heads.map(|heads| heads.snapshot_dir(&self.settings.dir));
        self.settings.loader.set_snapshot_dir(dir);
        self
    }

    /// Makes every grant unavailable once the host's last signature is older than `limit`. Without a limit, grants are
    /// unavailable after seven days out of touch with the group.
    pub fn max_staleness(mut self, limit: impl Into<Option<Seconds>>) -> Self {
        self.max_staleness = limit.into();
        self
    }

    /// The only ledger to accept.
    pub fn group(mut self, ledger: impl Into<Option<LedgerId>>) -> Self {
        self.group = ledger.into();
        self
    }

    /// Makes no network request and changes no file, as for reading a backup.
    pub const fn offline(mut self, is_offline: bool) -> Self {
        self.options.is_offline = is_offline;
        self.settings.loader.set_read_only(is_offline);
        self
    }

    /// Lets peers' addresses lead to loopback, link-local and private networks. By default they may only if the host
    /// is on loopback.
    pub const fn private_peers(mut self, are_allowed: bool) -> Self {
        self.options.allows_private_peers = are_allowed;
        self
    }

    /// The clock, the timeout for the write lock, the observer and the verifier of entries. What installations tell each
    /// other, such as checkpoints and pending stops, always needs real signatures.
    pub fn ledger_options(mut self, options: LedgerOptions) -> Self {
        self.settings.wait = options.wait;
        self.settings
            .loader
            .set_verifier(Arc::clone(&options.verifier));
        self.ledger_options = options;
        self
    }

    /// Treats the directory as a cache of `database`, which takes the writes. The first start fetches the ledger from
    /// there. Later starts work without the database: its outage shows in the health, and freshness limits apply.
    ///
    /// An `Arc<MyStore>` is not converted implicitly here, so cast it:
    ///
    /// ```
    /// # use std::sync::Arc;
    /// # use althing::storage::Upstream;
    /// # use althing_hosting::Node;
    /// # fn example<MyStore: Upstream + 'static>(store: Arc<MyStore>) {
    /// let builder = Node::builder("cache").database(store as Arc<dyn Upstream>);
    /// # }
    /// ```
    pub fn database(mut self, database: impl Into<Option<Arc<dyn Upstream>>>) -> Self {
        self.database = database.into();
        self
    }

    /// Opens the ledger, verifies it against its pinned head, and pins it. Nobody is contacted, unless a replica or
    /// a database's cache has no entries, so call [`follow`](Node::follow) before you ask anything.
    ///
    /// # Errors
    /// If there is no ledger, it is damaged, or it is another one than was pinned or asked for. After a rollback the
    /// node opens, so that it can catch up, but its grants are unavailable.
    pub fn open(self) -> Result<Arc<Node>, NodeError> {
        let replica = self.replica()?;
        // The command line has its own advice and exit codes for a history that is refused.
        let is_embedded_cache = self.database.is_some() && self.settings.breaker.is_none();
        match self.open_from(replica) {
            Err(error) if is_embedded_cache => Err(explain_refused_row(error)),
            opened => opened.map(Node::into_shared),
        }
    }

    /// Makes the directory a replica of the server at `url`, and opens it. `token` needs the scope `read`; members use
    /// their [keys](Self::keys) instead.
    ///
    /// # Errors
    /// If the server can't be reached, or its history doesn't continue the one that is here.
    pub fn join(self, url: &str, token: Option<&str>) -> Result<Arc<Node>, NodeError> {
        Ok(self
            .join_with(
                url,
                JoinOptions {
                    token,
                    ..JoinOptions::default()
                },
            )?
            .0)
    }

    /// [Joins](Self::join) at the first start, and [opens](Self::open) from then on, so that a restart needs no host. A
    /// new token replaces the stored one. After a failover, the directory goes on following the new host.
    ///
    /// # Errors
    /// As [`join`](Self::join) and [`open`](Self::open).
    pub fn open_or_join(self, url: &str, token: Option<&str>) -> Result<Arc<Node>, NodeError> {
        let dir = &self.settings.dir;
        if matches!(
            check_exists(dir),
            Err(OpenError::NotFound { .. } | OpenError::NotInitialized { .. })
        ) {
            return self.join(url, token);
        }
        if followed_host(dir)?.is_some_and(|followed| is_same_url(&followed, url)) {
            self.settings.store_token(url, token)?;
        }
        self.open()
    }

    fn replica(&self) -> Result<Replica, NodeError> {
        let mut replica = Replica::new(self.settings.clone());
        replica.copy.group = self.group;
        replica.copy.verifies_all = self.verifies_all;
        replica.copy.view = self.view.clone();
        if let Some(heads) = self.pinned_heads.as_ref().filter(|_| !self.verifies_all) {
            replica.copy.checked = heads
                .of_path(&self.settings.dir)?
                .and_then(|pinned| pinned.checked());
        }
        Ok(replica)
    }

    fn open_from(self, mut replica: Replica) -> Result<Node, NodeError> {
        let Self {
            settings,
            options,
            ledger_options,
            ..
        } = self;
        let dir = &settings.dir;

        let mut fetched_at = None;
        if let Some(database) = &self.database
            && !options.is_offline
            && !self.is_cache_current
        {
            let begun = (ledger_options.clock)();
            fetched_at = fill_empty_cache(&mut replica, database.as_ref())?.then_some(begun);
        }

        if !options.is_offline
            && dir.is_dir()
            && followed_host(dir)?.is_some()
            && replica.copy.existing()?.is_none()
        {
            replica.sync((ledger_options.clock)())?;
        }
        let ledger = Ledger::from_view(dir, replica.copy.current()?, ledger_options);
        // Only a server records deadlines by itself, once it has examined its clock and its history.
        ledger.pause_deadlines(true);

        replica
            .copy
            .check_group(ledger.last_view().map(|view| view.state.ledger))?;
        if self.max_staleness.is_some() {
            ledger.set_max_staleness(self.max_staleness);
        }
        if let Some(database) = &self.database {
            ledger.write_through(Arc::clone(database));
            if let Some(begun) = fetched_at {
                ledger.date_cache(begun);
            } else if !self.is_cache_current {
                date_cache_by_last_entry(&ledger);
            }
        }
        if let Some(heads) = &self.pinned_heads
            && !options.is_offline
        {
            heads.remove_abandoned_snapshots();
        }

        let mut pins = self.pinned_heads.clone().map(Pins::new);
        match pins.as_mut().map(|pins| pins.verify(&ledger, dir)) {
            Some(Err(error)) if !error.is_rollback() => return Err(error.into()),
            _ => {}
        }

        let directory = Directory::new(settings, options, ledger, self.pinned_heads, pins);
        let node = Node::new(directory, replica);
        node.syncer.refuse_hosting_a_cluster();
        if node.directory.is_cache && self.is_cache_current && node.is_host() {
            node.syncer.note_sync(node.directory.now());
        } else {
            node.syncer.review_contacts();
        }
        Ok(node)
    }
}

#[doc(hidden)]
impl NodeBuilder {
    /// Dates statements and entries `at`, whatever the clock says, and skips the checks of the clock.
    pub fn given_time(mut self, at: Option<Timestamp>) -> Self {
        self.options.given_time = at;
        self
    }

    /// Vouches for a database's cache. The caller fetches the new entries itself, and gives up if that fails.
    pub const fn cache_is_current(mut self) -> Self {
        self.is_cache_current = true;
        self
    }

    /// A second store in which the host's key may be.
    pub fn other_keys(mut self, keys: Option<KeyStore>) -> Self {
        self.options.other_keys = keys;
        self
    }

    /// Reports how far a replay or a fetch has got.
    pub fn on_progress(mut self, on_progress: Option<OnProgress>) -> Self {
        self.settings.loader.set_on_progress(on_progress);
        self
    }

    /// The ledger, read from its snapshot. A missing snapshot is written first if that is allowed, because opening the
    /// node would have to replay the ledger anyway. The view is not verified against the pinned heads.
    #[must_use]
    pub fn view_from_snapshot(&self) -> Option<LedgerView> {
        let checked = self.replica().ok()?.copy.checked;
        if self.pinned_heads.is_none() || self.options.is_offline {
            return self.settings.loader.resume(checked);
        }
        self.settings.loader.open(checked).ok()
    }

    /// Continues from a view of the directory that the caller has verified, instead of replaying the ledger again.
    pub fn continue_from(mut self, view: LedgerView) -> Self {
        self.view = Some(view);
        self
    }

    /// Replays every entry and verifies every signature again, whatever was verified before.
    pub const fn verify_all(mut self) -> Self {
        self.verifies_all = true;
        self
    }

    /// How long a write waits for a starting host, or for its own date.
    pub const fn write_timeout(mut self, timeout: Duration) -> Self {
        self.options.write_timeout = timeout;
        self
    }

    /// How long a server may stay silent.
    pub const fn timeout(mut self, timeout: Duration) -> Self {
        self.settings.timeout = timeout;
        self
    }

    /// Gives up on a hung server within three seconds in all, because a user is waiting. Joining, serving and following
    /// keep their usual timeouts.
    pub fn interactive(mut self) -> Self {
        self.settings.breaker = Some(Arc::default());
        self
    }

    /// Connects by other means than HTTP. Peers are then asked one after the other, so that a simulation is
    /// deterministic.
    pub fn connector(mut self, connector: Connector) -> Self {
        self.settings.connector = Some(connector);
        self.settings.executor = Executor::InOrder;
        self
    }

    /// As [`join`](Self::join).
    pub fn join_with(
        self,
        url: &str,
        join: JoinOptions<'_>,
    ) -> Result<(Arc<Node>, SyncReport), NodeError> {
        let mut replica = self.replica()?;
        replica.settings.breaker = None;
        // A closed database has no later entries that the cache could get ahead of.
        let is_open =
            |database: &Arc<dyn Upstream>| !database.check().is_err_and(|it| is_closed(&it));
        replica.is_cache = self.database.as_ref().is_some_and(is_open);
        replica.copy.key = join.key.map(|key| key.open()).transpose()?;

        let now = match self.options.given_time {
            Some(_) => althing::ledger::clock::system_time(),
            None => (self.ledger_options.clock)(),
        };
        let synced = replica.join(url, join.token, join.discards_history, now)?;
        let has_switched = std::mem::take(&mut replica.copy.has_switched);
        // A restored replica's pinned head may be ahead of a history that it shares with the host.
        if let Some(heads) = &self.pinned_heads
            && (has_switched || join.discards_history)
        {
            heads.forget(&self.settings.dir, Some(synced.status.view.state.ledger))?;
        }

        let node = self.open_from(replica)?;
        node.peers.gossip(true);
        node.directory.settings.loader.save(&synced.status.view);
        Ok((
            node.into_shared(),
            SyncReport {
                warning: synced.warning.map(NodeError::from),
                has_switched,
            },
        ))
    }

    /// Opens the node for a server.
    pub fn serve(mut self, serving: Serving) -> Result<Arc<Node>, NodeError> {
        self.settings.breaker = None;
        if let Some(observer) = serving.observer {
            self.ledger_options.observer = observer;
        }

        let replica = self.replica()?;
        let node = self.open_from(replica)?;

        let key = match serving.key.map(|key| key.open()).transpose() {
            // A replica can follow without signing.
            Err(_) if !node.is_host() => None,
            key => key?,
        };
        node.writer.sign_heads_for_server(key);

        node.directory.server.get_or_init(|| Server {
            instance: uuid::Uuid::new_v4().to_string(),
            secret: Digest::of(uuid::Uuid::new_v4().as_bytes()),
            url: serving.url,
            other_url: Mutex::default(),
            started_at: node.directory.now(),
            is_closing: AtomicBool::new(false),
            second_server: Mutex::default(),
            closing: Mutex::default(),
            on_news: serving.on_news,
        });

        if node.is_host() {
            node.directory.read_database()?;
            node.directory.ledger.require_database(true)?;
        }
        node.syncer.start_serving()?;
        node.confirmations.begin_confirming();
        Ok(node.into_shared())
    }
}

impl std::fmt::Debug for NodeBuilder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("NodeBuilder")
            .field("dir", &self.settings.dir)
            .finish_non_exhaustive()
    }
}
