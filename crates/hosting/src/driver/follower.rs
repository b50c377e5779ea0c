//! Following a host in the background.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fmt, slice};

use zeroize::Zeroizing;

use super::relay;
use crate::error::CopyError;
use crate::node::{HEARTBEAT, Node, NodeBuilder, NodeError, SyncOptions};
use crate::protocol::stops::split_approvers;
use crate::protocol::timers::head_start;
use crate::store::place::followed_host;
use crate::store::statements::dropped_statements;
use crate::threads::{StopSignal, Threads};
use crate::transport::connection::{Connection, HostError};
use althing::authorization::{Installation, Role};
use althing::storage::stalls::Receiving;
use althing::{Command, Entry, KeyStore, Ledger, LedgerId};

/// The pause after a failure, and between a host's steps.
const RETRY: Duration = Duration::from_millis(500);

/// Keeps a [`Node`] up to date and in touch with its peers, until this value is dropped. [`Node::follow`] starts one,
/// and so does the builder here. Dropping it interrupts its requests and waits for its threads, which can take a few
/// seconds if a name is just being looked up.
///
/// ```no_run
/// use althing::{Context, GrantKind};
/// use althing_hosting::Follower;
///
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let token = std::env::var("ALTHING_TOKEN")?;
/// let follower = Follower::builder("replica").host("https://ledger.example").token(token).start()?;
/// let verdict = follower.ledger().check(GrantKind::Model, &"urn:model:triage".parse()?, &Context::default())?;
/// # Ok(())
/// # }
/// ```
#[must_use = "following stops when this is dropped"]
pub struct Follower {
    // Dropped first, so that the threads have ended before the node does.
    pub(super) threads: Threads,
    node: Arc<Node>,
    /// Tells the node that its stops go on being sent.
    _registration: Option<Arc<()>>,
}

/// The options of a [`Follower`].
#[must_use]
pub struct FollowerBuilder {
    dir: std::path::PathBuf,
    keys: Option<KeyStore>,
    host: Option<String>,
    token: Option<Zeroizing<String>>,
    group: Option<LedgerId>,
    ledger: Option<Ledger>,
}

impl Follower {
    /// Prefer [`NodeBuilder::open_or_join`]. This follows into the directory `dir`, which need not exist, but pins no
    /// head, so it notices no rollback and replays everything when it starts.
    pub fn builder(dir: impl AsRef<Path>) -> FollowerBuilder {
        FollowerBuilder {
            dir: dir.as_ref().to_owned(),
            keys: None,
            host: None,
            token: None,
            group: None,
            ledger: None,
        }
    }

    /// The node that is kept up to date.
    #[must_use]
    pub const fn node(&self) -> &Arc<Node> {
        &self.node
    }

    /// The replica, for checks and subscriptions. Its health shows whether following works.
    #[must_use]
    pub fn ledger(&self) -> &Ledger {
        self.node.ledger()
    }

    /// Prefer [`Node::submit`]. Has the host record a signed statement, and returns the entries that followed from it.
    ///
    /// # Errors
    /// [`CopyError::Kept`] if the host can't take it now: it is stored and sent later. Otherwise the host's refusal.
    pub fn submit(&self, command: &Command) -> Result<Vec<Entry>, CopyError> {
        self.node
            .submit(slice::from_ref(command))
            .map_err(NodeError::into_copy_error)
    }
}

impl FollowerBuilder {
    /// The host's address. By default, a replica follows the server that it followed before, and a host's directory
    /// follows none.
    pub fn host(mut self, url: impl Into<String>) -> Self {
        self.host = Some(url.into());
        self
    }

    /// A token with the scope `read`. It is stored in the directory and sent to this host only.
    pub fn token(mut self, token: impl Into<String>) -> Self {
        self.token = Some(Zeroizing::new(token.into()));
        self
    }

    /// A member's keys, to log in and cosign with.
    pub fn keys(mut self, keys: KeyStore) -> Self {
        self.keys = Some(keys);
        self
    }

    /// The only ledger to accept. Without it, the first ledger that the address serves is trusted.
    pub const fn group(mut self, ledger: LedgerId) -> Self {
        self.group = Some(ledger);
        self
    }

    /// An open handle of the same directory, to update instead of opening another.
    pub fn ledger(mut self, ledger: Ledger) -> Self {
        self.ledger = Some(ledger);
        self
    }

    /// Syncs once, unless it was only given an open ledger, and starts the thread.
    ///
    /// # Errors
    /// If the directory can't be used or holds another group's ledger, or if the first join fails. An existing
    /// replica starts even while its host is down.
    pub fn start(self) -> Result<Follower, CopyError> {
        self.open()
            .and_then(|node| node.start_following(|_| {}))
            .map_err(NodeError::into_copy_error)
    }

    fn open(&self) -> Result<Arc<Node>, NodeError> {
        let (followed, token) = (
            followed_host(&self.dir)?,
            self.token.as_ref().map(|token| token.as_str()),
        );
        let exists = althing::storage::LedgerReader::open(&self.dir).is_ok();
        if self.host.is_some() && exists && Installation::at(&self.dir).role() == Role::Host {
            // Another group's ledger is the more useful error.
            self.builder().open()?;
            let detail = format!("{} is a host's own ledger", self.dir.display());
            return Err(CopyError::coded(
                "replica.is-host",
                detail,
                "follow into another directory",
            )
            .into());
        }

        match (self.host.as_ref().or(followed.as_ref()), &followed) {
            (Some(url), Some(followed)) if exists => {
                if url == followed {
                    self.builder().settings.store_token(url, token)?;
                } else if let Ok(joined) = self.builder().join(url, token) {
                    return Ok(joined);
                }
                // After a failover, the configured address may be the old host's, so keep following the stored address.
                let node = self.builder().open()?;
                if self.ledger.is_none() {
                    // The ledger's health reports a failure, and the thread retries.
                    let _ = node.sync();
                }
                Ok(node)
            }
            (Some(url), _) => self.builder().join(url, token),
            (None, _) => self.builder().open(),
        }
    }

    fn builder(&self) -> NodeBuilder {
        let mut builder = Node::builder(&self.dir).group(self.group);
        (builder.settings.keys, builder.ledger) = (self.keys.clone(), self.ledger.clone());
        builder
    }
}

impl Node {
    /// Catches up with the group, and then keeps this node up to date in the background until the result is dropped.
    ///
    /// It waits about two seconds for a silent host. A failure to catch up is no error: it shows in the
    /// [health](althing::authorization::Authorizer::health), and freshness limits apply.
    ///
    /// # Errors
    /// If no thread can be started.
    pub fn follow(self: &Arc<Self>) -> Result<Follower, NodeError> {
        self.follow_with(|_| {})
    }

    /// As [`follow`](Self::follow), and calls `warn` once for each problem, when it first appears.
    ///
    /// # Errors
    /// If no thread can be started.
    pub fn follow_with(
        self: &Arc<Self>,
        warn: impl Fn(&str) + Send + 'static,
    ) -> Result<Follower, NodeError> {
        // Without these, the first answers would miss what was revoked while the program was down. The follower's first
        // round meets any failure again, and reports it.
        let _ = self.read_database();
        let _ = self.sync_with(SyncOptions::BRIEF);
        self.start_following(warn)
    }

    /// Starts the threads, for a caller that has synced already.
    pub(crate) fn start_following(
        self: &Arc<Self>,
        warn: impl Fn(&str) + Send + 'static,
    ) -> Result<Follower, NodeError> {
        let mut threads = Threads::default();
        if !self.is_offline() {
            self.ledger().follow_database()?;
            let node = Arc::clone(self);
            threads.spawn_lasting("follower", move |signal| run(&node, signal, &warn))?;
            let node = Arc::clone(self);
            threads.spawn_lasting("relay", move |signal| relay::run(Arc::clone(&node), signal))?;
        }
        Ok(Follower {
            threads,
            node: Arc::clone(self),
            _registration: (!self.is_offline()).then(|| self.register_follower()),
        })
    }
}

fn run(node: &Node, signal: &StopSignal, warn: &dyn Fn(&str)) {
    let _receiving = Receiving::begin();
    match node.breaker() {
        Some(breaker) => breaker.while_following(|| keep_up(node, signal, warn)),
        None => keep_up(node, signal, warn),
    }
}

fn keep_up(node: &Node, signal: &StopSignal, warn: &dyn Fn(&str)) {
    let mut reported = Vec::new();
    loop {
        let started = Instant::now();
        let outcome = interruptibly(node, signal, |_| node.step_with_host());
        if signal.is_stopped() {
            break;
        }

        let problems = problems(node, &outcome);
        for problem in problems
            .iter()
            .filter(|problem| !reported.contains(*problem))
        {
            warn(problem);
        }
        reported = problems;
        if let Some(closing) = node.close_former_database() {
            warn(&closing);
        }

        let interval = if node.is_host() {
            HEARTBEAT
        } else {
            node.heartbeat()
        };
        let mut pause = match &outcome {
            Ok(_) | Err(NodeError::Copy(CopyError::Host(HostError::Unreachable { .. }))) => {
                RETRY.min(interval)
            }
            // The failed step may have downloaded a whole history, so back off in proportion to its duration.
            Err(_) => (started.elapsed() * 4).clamp(RETRY, HEARTBEAT * 6),
        };

        if outcome.is_ok() {
            node.reassure_host();
            let (members, stops) = node.members_and_stops();
            let started = Instant::now();
            let has_news = interruptibly(node, signal, |host| {
                host.is_some_and(|host| node.await_entries(&host, interval))
            });
            pause = if !has_news {
                pause.saturating_sub(started.elapsed())
            } else if node.members_and_stops() == (members, stops) {
                Duration::ZERO
            } else {
                head_start(members)
            };
        }

        if !signal.pause(pause) {
            break;
        }
    }
    // The signal may have shut the connection down, and the node's owner may go on using the node.
    node.disconnect();
}

/// Runs `work` with the connection to the followed server, if there is one. The signal shuts that connection down.
fn interruptibly<T>(
    node: &Node,
    signal: &StopSignal,
    work: impl FnOnce(Option<Connection>) -> T,
) -> T {
    let host = node.connection();
    let same = host.clone();
    let interrupt = move || same.iter().for_each(|host| host.shut_down());
    signal.interrupting(interrupt, || work(host))
}

fn problems(node: &Node, outcome: &Result<Option<CopyError>, NodeError>) -> Vec<String> {
    // Every other problem would follow from this one.
    if let Err(error) = node.check_cache() {
        return vec![with_hint(&error)];
    }

    let mut problems = match outcome {
        Ok(warning) => warning.iter().map(ToString::to_string).collect(),
        Err(error) => vec![with_hint(error)],
    };
    // A replica gets its entries from the host, whatever has become of its database.
    if node.is_host()
        && let Some(outage) = node.ledger().database_outage()
    {
        problems.push(format!("{outage}: {}", outage.hint()));
    }
    problems.extend(
        node.pin()
            .err()
            .map(|error| format!("the ledger's head can't be pinned: {error}")),
    );
    if let Some(heads) = &node.pinned_heads {
        problems.extend(heads.take_warnings());
    }
    if let (Some(view), Ok(dropped)) = (node.ledger().last_view(), dropped_statements(node.dir())) {
        problems.extend(dropped.iter().map(|dropped| dropped.describe(&view.state)));
    }
    // A node keeps no voting key, so it can't sign the twin by itself.
    if let Some(view) = node.ledger().last_view() {
        for member in split_approvers(&view.state, node.ledger().now()) {
            problems.push(format!(
                "a stop is not in force, because its approvals are split between identical votes: {} has to repeat it",
                view.state.members.name_of(member)
            ));
        }
    }
    problems
}

fn with_hint(error: &NodeError) -> String {
    match error.hint() {
        Some(hint) => format!("{error}: {hint}"),
        None => error.to_string(),
    }
}

impl fmt::Debug for Follower {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Follower")
            .field("dir", &self.node.dir())
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for FollowerBuilder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FollowerBuilder")
            .field("host", &self.host)
            .finish_non_exhaustive()
    }
}
