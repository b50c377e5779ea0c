//! Keeps the snapshot up to date.

use std::time::{Duration, Instant};

use crate::node::directory::Directory;
use althing::Head;

/// The shortest time between two updates of the snapshot while a node is open.
const UPDATE_INTERVAL: Duration = Duration::from_secs(1);

/// The head that the snapshot was last updated for, and when.
pub(in crate::node) struct LastUpdate {
    head: Option<Head>,
    at: Instant,
}

impl LastUpdate {
    pub(in crate::node) fn now(head: Option<Head>) -> Self {
        Self {
            head,
            at: Instant::now(),
        }
    }
}

impl Directory {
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
}
