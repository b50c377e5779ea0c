//! Following a host in the background.

use std::fmt;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::relay;
use crate::error::CopyError;
use crate::node::{HEARTBEAT, Node, NodeError, SyncOptions};
use crate::protocol::stops::StopState;
use crate::protocol::timers::head_start;
use crate::store::statements::dropped_statements;
use crate::threads::{StopSignal, Threads};
use crate::transport::connection::{Connection, HostError};
use althing::internal::stalls::Receiving;

/// The pause after a failure, and between a host's steps.
const RETRY: Duration = Duration::from_millis(500);

/// Keeps a [`Node`] up to date and in touch with its peers, until this value is dropped. [`Node::follow`] starts one.
/// Dropping it interrupts its requests and waits for its threads, which can take a few seconds if a name is just being
/// looked up.
#[must_use = "following stops when this is dropped"]
pub struct Follower {
    // Dropped first, so that the threads have ended before the node does.
    pub(super) threads: Threads,
    node: Arc<Node>,
    /// Tells the node that its stops go on being sent.
    _registration: Option<Arc<()>>,
}

impl Follower {
    /// The node that is kept up to date.
    #[must_use]
    pub const fn node(&self) -> &Arc<Node> {
        &self.node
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
        let _ = self.directory.read_database();
        let _ = self.syncer.sync_with(SyncOptions::BRIEF);
        self.start_following(warn)
    }

    /// Starts the threads, for a caller that has synced already.
    pub(crate) fn start_following(
        self: &Arc<Self>,
        warn: impl Fn(&str) + Send + 'static,
    ) -> Result<Follower, NodeError> {
        let mut threads = Threads::default();
        if !self.directory.is_offline() {
            self.ledger().follow_database()?;
            let node = Arc::clone(self);
            threads.spawn_lasting("follower", move |signal| run(&node, signal, &warn))?;
            let node = Arc::clone(self);
            threads.spawn_lasting("relay", move |signal| relay::run(Arc::clone(&node), signal))?;
        }
        Ok(Follower {
            threads,
            node: Arc::clone(self),
            _registration: (!self.directory.is_offline()).then(|| self.sender.register_follower()),
        })
    }
}

fn run(node: &Node, signal: &StopSignal, warn: &dyn Fn(&str)) {
    let _receiving = Receiving::begin();
    match node.directory.breaker() {
        Some(breaker) => breaker.while_following(|| keep_up(node, signal, warn)),
        None => keep_up(node, signal, warn),
    }
}

fn keep_up(node: &Node, signal: &StopSignal, warn: &dyn Fn(&str)) {
    let mut reported = Vec::new();
    loop {
        let started = Instant::now();
        let outcome = interruptibly(node, signal, |_| node.syncer.step_with_host());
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
        if let Some(closing) = node.syncer.close_former_database() {
            warn(&closing);
        }

        let interval = if node.is_host() {
            HEARTBEAT
        } else {
            node.writer.heartbeat()
        };
        let mut pause = match &outcome {
            Ok(_) | Err(NodeError::Copy(CopyError::Host(HostError::Unreachable { .. }))) => {
                RETRY.min(interval)
            }
            // The failed step may have downloaded a whole history, so back off in proportion to its duration.
            Err(_) => (started.elapsed() * 4).clamp(RETRY, HEARTBEAT * 6),
        };

        if outcome.is_ok() {
            node.syncer.reassure_host();
            let (members, stops) = node.syncer.members_and_stops();
            let started = Instant::now();
            let has_news = interruptibly(node, signal, |host| {
                host.is_some_and(|host| node.syncer.await_entries(&host, interval))
            });
            pause = if !has_news {
                pause.saturating_sub(started.elapsed())
            } else if node.syncer.members_and_stops() == (members, stops) {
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
    node.syncer.disconnect();
}

/// Runs `work` with the connection to the followed server, if there is one. The signal shuts that connection down.
fn interruptibly<T>(
    node: &Node,
    signal: &StopSignal,
    work: impl FnOnce(Option<Connection>) -> T,
) -> T {
    let host = node.syncer.connection();
    let same = host.clone();
    let interrupt = move || same.iter().for_each(|host| host.shut_down());
    signal.interrupting(interrupt, || work(host))
}

fn problems(node: &Node, outcome: &Result<Option<NodeError>, NodeError>) -> Vec<String> {
    // Every other problem would follow from this one.
    if let Err(error) = node.syncer.check_cache() {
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
    if let Some(heads) = &node.directory.pinned_heads {
        problems.extend(heads.take_warnings());
    }
    if let (Some(view), Ok(dropped)) = (
        node.ledger().last_view(),
        dropped_statements(node.directory.dir()),
    ) {
        problems.extend(dropped.iter().map(|dropped| dropped.describe(&view.state)));
    }
    // A node keeps no voting key, so it can't give the missing signatures by itself.
    if node.authorizer().is_ok_and(|it| !it.pending().is_empty())
        && let Ok(report) = node.report()
    {
        let stops = report.pending_stops.iter();
        let unrecordable = stops.filter(|stop| stop.state == StopState::Unrecordable);
        problems.extend(unrecordable.map(|stop| format!("{}: {stop}", stop.subject)));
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
            .field("dir", &self.node.directory.dir())
            .finish_non_exhaustive()
    }
}
