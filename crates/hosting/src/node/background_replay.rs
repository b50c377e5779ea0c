//! A server's full replay in the background.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::Node;
use crate::threads::{StopSignal, Threads};
use althing::ledger::LedgerView;
use althing::{Head, LedgerError};

/// The delay before the first replay, so that a starting server first answers the waiting requests.
const REPLAY_DELAY: Duration = Duration::from_secs(3);

const REPLAY_INTERVAL: Duration = Duration::from_secs(24 * 3_600);

/// How soon a failed replay is repeated, and a failover is noticed.
const RETRY_INTERVAL: Duration = Duration::from_secs(60);

/// Replays a server's whole ledger soon after it has started, daily, and after a failover, until this is dropped.
/// Nothing else detects corruption in the entries that the snapshot covers. The node is unavailable while that replay
/// fails. After a replay that succeeds, the node frees the pages of the snapshot that it has read.
pub struct BackgroundReplay {
    _threads: Threads,
}

impl BackgroundReplay {
    /// Starts the thread, which calls `on_end` with the result of each replay. A node without a state directory has no
    /// snapshot, so no thread is started for it.
    pub fn start(
        node: &Arc<Node>,
        on_end: impl Fn(Result<Head, &LedgerError>) + Send + 'static,
    ) -> io::Result<Self> {
        let mut threads = Threads::default();
        if node.directory.pinned_heads.is_some() {
            let node = Arc::clone(node);
            threads.spawn("replay", move |signal| run(&node, signal, &on_end))?;
        }
        Ok(Self { _threads: threads })
    }
}

fn run(node: &Node, signal: &StopSignal, on_end: &dyn Fn(Result<Head, &LedgerError>)) {
    let mut pause = REPLAY_DELAY;
    let mut last_success: Option<(u64, Instant)> = None;
    while signal.pause(pause) {
        pause = RETRY_INTERVAL;
        let term = node
            .directory
            .ledger
            .last_view()
            .map(|view| view.state.term);
        if last_success
            .is_some_and(|(then, at)| Some(then) == term && at.elapsed() < REPLAY_INTERVAL)
        {
            continue;
        }

        // A failover can replace the files during the first attempt.
        let outcome = replay(node, signal).or_else(|_| replay(node, signal));
        if signal.is_stopped() {
            return;
        }

        match outcome {
            Ok(view) => {
                last_success = Some((view.state.term, Instant::now()));
                node.directory.ledger.set_damage(None);
                on_end(Ok(view.head));
                node.free_pages(view.head);
            }
            Err(error) => {
                let error = Arc::new(error);
                node.directory.ledger.set_damage(Some(Arc::clone(&error)));
                node.directory.settings.loader.discard();
                on_end(Err(&error));
            }
        }
    }
}

fn replay(node: &Node, signal: &StopSignal) -> Result<Arc<LedgerView>, LedgerError> {
    let view = node
        .directory
        .latest_view()
        .map_err(|_| LedgerError::Starting)?;
    node.directory
        .settings
        .loader
        .verify(&view, &|| signal.is_stopped())?;
    Ok(view)
}
