//! Lets a person at a terminal follow a stop from another thread, and end its waits.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};

use super::{Node, Plans};

/// The person who watches a node send a stop. The node knows of it until it is dropped.
#[derive(Debug, Default)]
pub struct StopWatcher {
    has_given_up: AtomicBool,
    has_news: AtomicBool,
}

impl StopWatcher {
    /// Ends the node's waits for servers, now and until this value is dropped.
    pub fn give_up(&self) {
        self.has_given_up.store(true, SeqCst);
    }

    /// Returns whether [`give_up`](Self::give_up) has been called.
    #[must_use]
    pub fn has_given_up(&self) -> bool {
        self.has_given_up.load(SeqCst)
    }

    /// Returns whether a ballot has been sent, or a server has replied, since the last call.
    pub fn take_news(&self) -> bool {
        self.has_news.swap(false, SeqCst)
    }
}

impl Plans<'_> {
    /// Tells the node that a person is waiting. If a stop then has offers for that person, it returns before its ballots
    /// are in the ledger, so call [`record_stops`](Self::record_stops) after asking.
    #[must_use]
    pub fn watch(self) -> Arc<StopWatcher> {
        let watcher = Arc::default();
        *self.node.watcher.lock() = Arc::downgrade(&watcher);
        watcher
    }
}

impl Node {
    pub(super) fn watcher(&self) -> Option<Arc<StopWatcher>> {
        self.watcher.lock().upgrade()
    }

    pub(super) fn notify_watcher(&self) {
        if let Some(watcher) = self.watcher() {
            watcher.has_news.store(true, SeqCst);
        }
    }

    pub(super) fn has_given_up(&self) -> bool {
        self.watcher().is_some_and(|it| it.has_given_up())
    }
}
