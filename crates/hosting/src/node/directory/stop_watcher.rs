//! Lets a person at a terminal follow a stop from another thread, and end its waits.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};

use crate::node::directory::Directory;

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

impl Directory {
    pub(in crate::node) fn new_watcher(&self) -> Arc<StopWatcher> {
        let watcher = Arc::default();
        *self.watcher.lock() = Arc::downgrade(&watcher);
        watcher
    }

    pub(in crate::node) fn watcher(&self) -> Option<Arc<StopWatcher>> {
        self.watcher.lock().upgrade()
    }

    pub(in crate::node) fn notify_watcher(&self) {
        if let Some(watcher) = self.watcher() {
            watcher.has_news.store(true, SeqCst);
        }
    }

    pub(in crate::node) fn has_given_up(&self) -> bool {
        self.watcher().is_some_and(|it| it.has_given_up())
    }
}
