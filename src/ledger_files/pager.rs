//! Keeps the memory of a full replay constant, by moving the state into a new snapshot as it grows.
//!
//! After each window of entries, the pages that have changed are appended to a [`Draft`], and the replay continues from
//! a state that has only its root page in memory. Later entries read back the few pages that they need.

use super::snapshot::Draft;
use crate::replay::Replay;

/// How many entries a replay applies before it pages out. A larger window takes more memory, and a smaller one writes
/// the same pages of the indexes more often.
pub(super) const WINDOW: u64 = 16_384;

/// Pages out the state of a replay that starts at the founding.
pub(super) struct Pager<'a> {
    window: u64,
    /// Called at the end of the first window, so a shorter ledger locks and writes nothing. If it returns `None`, the
    /// state stays in memory.
    begin_draft: &'a dyn Fn() -> Option<Draft>,
    pages: Pages,
}

/// Where the pages of a replayed state are.
pub(super) enum Pages {
    InMemory,
    /// In this draft, except for those that have changed since the last window.
    InDraft(Draft),
    /// Partly in a draft that was removed because a write failed. The state is correct, but it keeps that file open, and
    /// with it the disk space.
    Orphaned,
}

impl<'a> Pager<'a> {
    pub(super) const fn new(window: u64, begin_draft: &'a dyn Fn() -> Option<Draft>) -> Self {
        Self {
            window,
            begin_draft,
            pages: Pages::InMemory,
        }
    }

    /// A pager that leaves the state in memory.
    pub(super) const fn in_memory() -> Self {
        Self::new(WINDOW, &|| None)
    }

    /// Pages out the state if the replay has reached the end of a window.
    pub(super) fn after_entry(&mut self, replay: &mut Replay<'_>) {
        let entries = replay.head().seq;
        if !entries.is_multiple_of(self.window) {
            return;
        }
        if entries == self.window {
            // A replay may be a second attempt. The draft of the first has to go, because it holds the lock.
            self.pages = Pages::InMemory;
            if let Some(draft) = (self.begin_draft)() {
                self.pages = Pages::InDraft(draft);
            }
        }

        if let Pages::InDraft(draft) = &mut self.pages
            && let Some(state) = replay.state()
        {
            match draft.page_out(state) {
                Ok(state) => replay.replace_state(state),
                Err(_) => self.pages = Pages::Orphaned,
            }
        }
    }

    pub(super) fn into_pages(self) -> Pages {
        self.pages
    }
}

#[cfg(test)]
mod tests;
