//! Keeps the memory of a replay constant, by moving the state into a file as it grows.
//!
//! After each window of entries, the pages that have changed are appended to the file, and the replay continues from a
//! state that has only its root page in memory. Later entries read back the few pages that they need.

use std::io::Read;

use super::snapshot::{Draft, PageLog};
use crate::replay::{PageOut, Replay, ReplaySource};
use crate::rules::State;

/// How many entries a replay applies before it pages out. A larger window takes more memory, and a smaller one writes
/// the same pages of the indexes more often.
pub const REPLAY_WINDOW: u64 = 16_384;

/// Pages out a state to which entries are being applied.
pub struct Pager<'a> {
    window: u64,
    entries: u64,
    /// Called at the end of the first window, so a shorter replay locks and writes nothing.
    begin: &'a dyn Fn() -> Pages,
    pages: Pages,
}

/// Where the pages of a replayed state are. Those that have changed since the last window are always in memory.
pub(super) enum Pages {
    InMemory,
    /// In a draft that can become the snapshot.
    InDraft(Draft),
    /// In a temporary file, or at the end of the snapshot.
    InLog(PageLog),
    /// Partly in a file that could not be written any further. The state is correct, but it keeps that file open, and
    /// with it the disk space.
    Orphaned,
}

impl Pages {
    /// A temporary file, or memory if none can be created.
    pub(super) fn temporary() -> Self {
        PageLog::temporary().map_or(Self::InMemory, Self::InLog)
    }
}

impl<'a> Pager<'a> {
    pub(super) const fn new(window: u64, begin: &'a dyn Fn() -> Pages) -> Self {
        Self {
            window,
            entries: 0,
            begin,
            pages: Pages::InMemory,
        }
    }

    /// A pager that uses a temporary file.
    #[must_use]
    pub const fn temporary() -> Self {
        Self::new(REPLAY_WINDOW, &Pages::temporary)
    }

    /// A pager that leaves the state in memory.
    pub(super) const fn in_memory() -> Self {
        Self::new(REPLAY_WINDOW, &|| Pages::InMemory)
    }

    /// Prepares for a second attempt. The file of the first has to go, because it may hold the snapshot's lock.
    pub(super) fn restart(&mut self) {
        self.entries = 0;
        self.pages = Pages::InMemory;
    }

    /// Counts an entry. At the end of a window, it returns an equal state that takes less memory.
    pub fn after_entry(&mut self, state: &State) -> Option<State> {
        self.entries += 1;
        if !self.entries.is_multiple_of(self.window) {
            return None;
        }
        if self.entries == self.window {
            self.pages = (self.begin)();
        }

        let paged = match &mut self.pages {
            Pages::InMemory | Pages::Orphaned => return None,
            Pages::InDraft(draft) => draft.log.page_out(state),
            Pages::InLog(log) => log.page_out(state),
        };
        if paged.is_err() {
            self.pages = Pages::Orphaned;
        }
        paged.ok()
    }

    pub(super) fn into_pages(self) -> Pages {
        self.pages
    }
}

impl PageOut for Pager<'_> {
    fn after_entry(&mut self, state: &State) -> Option<State> {
        Pager::after_entry(self, state)
    }
}

impl PageOut for &mut Pager<'_> {
    fn after_entry(&mut self, state: &State) -> Option<State> {
        Pager::after_entry(self, state)
    }
}

impl std::fmt::Debug for Pager<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Pager").finish_non_exhaustive()
    }
}

impl Replay<'_> {
    /// Keeps the state of a long history in a temporary file, instead of in memory.
    #[must_use]
    pub fn paged(self) -> Self {
        self.with_pager(Box::new(Pager::temporary()))
    }
}

impl<'a> ReplaySource<'a> {
    /// A history whose replay is [paged](Replay::paged).
    pub fn paged(bytes: impl Read + 'a) -> Self {
        Self {
            bytes: Box::new(bytes),
            new_pager: || Some(Box::new(Pager::temporary())),
        }
    }
}

#[cfg(test)]
mod tests;
