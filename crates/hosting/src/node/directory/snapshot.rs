//! Keeping the snapshot up to date, and a server's full replay in the background.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::Node;
use crate::threads::{StopSignal, Threads};
use althing::ledger::LedgerView;
use althing::{Head, LedgerError};

/// The shortest time between two updates of the snapshot while a node is open.
const UPDATE_INTERVAL: Duration = Duration::from_secs(1);

/// The delay before the first replay, so that a starting server first answers the waiting requests.
const REPLAY_DELAY: Duration = Duration::from_secs(3);

const REPLAY_INTERVAL: Duration = Duration::from_secs(24 * 3_600);

/// How soon a failed replay is repeated, and a failover is noticed.
const RETRY_INTERVAL: Duration = Duration::from_secs(60);

/// The head that the snapshot was last updated for, and when.
pub(super) struct LastUpdate {
    head: Option<Head>,
    at: Instant,
}

impl LastUpdate {
    pub(super) fn now(head: Option<Head>) -> Self {
        Self {
            head,
            at: Instant::now(),
        }
    }
}

impl Node {
    pub(super) fn update_snapshot_if_due(&self) {
        let is_due = self.snapshot.lock().at.elapsed() >= UPDATE_INTERVAL;
        if is_due {
            self.update_snapshot();
        }
    }

    pub(super) fn update_snapshot(&self) {
        let Some(view) = self.ledger.last_view() else {
            return;
        };
        let mut last = self.snapshot.lock();
        if last.head != Some(view.head) {
            *last = LastUpdate::now(Some(view.head));
            drop(last);
            self.settings.loader.refresh(&view);
        }
    }

    /// Continues from the snapshot. A state keeps every page that was ever read or changed, and only this frees them.
    fn free_pages(&self, checked: Head) {
        let Some(view) = self.settings.loader.resume(Some(checked)) else {
            return;
        };
        self.ledger.replace_state(view.state);
        for replica in [&self.follower, &self.sender, &self.receiver] {
            // `with` hands the new state to the replica. If it fails, the next sync reports that.
            let _ = self.with(&mut replica.lock(), |replica| {
                replica.copy.close_writer();
                Ok(())
            });
        }
    }
}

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
        if node.pins.is_some() {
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
        let term = node.ledger.last_view().map(|view| view.state.term);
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
                node.ledger.set_damage(None);
                on_end(Ok(view.head));
                node.free_pages(view.head);
            }
            Err(error) => {
                let error = Arc::new(error);
                node.ledger.set_damage(Some(Arc::clone(&error)));
                node.settings.loader.discard();
                on_end(Err(&error));
            }
        }
    }
}

fn replay(node: &Node, signal: &StopSignal) -> Result<Arc<LedgerView>, LedgerError> {
    let view = node.latest_view().map_err(|_| LedgerError::Starting)?;
    node.settings
        .loader
        .verify(&view, &|| signal.is_stopped())?;
    Ok(view)
}
