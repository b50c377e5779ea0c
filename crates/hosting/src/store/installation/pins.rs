//! Rollback protection for an open ledger.

use std::path::Path;

use althing::authorization::{HeadError, PinnedHead, PinnedHeads};
use althing::ledger::LedgerView;
use althing::storage::LedgerFiles;
use althing::{Head, Ledger, LedgerId};

#[derive(Debug)]
pub(crate) struct Pins {
    heads: PinnedHeads,
    /// True once the ledger has been verified. It is verified only once, or a head that another process pinned a moment
    /// ago would look like a rollback.
    is_verified: bool,
    /// True if the open ledger was given a pinned head that it lacks. It has to be given the pins again once the
    /// rollback is resolved.
    has_seen_rollback: bool,
    pinned: Option<Head>,
    /// The head that `advance_once` has last tried.
    tried: Option<Head>,
}

impl Pins {
    pub(crate) const fn new(heads: PinnedHeads) -> Self {
        Self {
            heads,
            is_verified: false,
            has_seen_rollback: false,
            pinned: None,
            tried: None,
        }
    }

    /// Verifies that the ledger continues its pinned heads. Until it does, its grants are unavailable.
    pub(crate) fn verify(&mut self, ledger: &Ledger, dir: &Path) -> Result<(), HeadError> {
        let mut last = None;
        while let Some(view) = ledger.view().ok().filter(|_| !self.is_verified) {
            match self
                .heads
                .verify(dir, &head_of(&view, ledger), &LedgerFiles::of_dir(dir))
            {
                Ok(()) => self.is_verified = true,
                // Another process may have appended and pinned more since the view was taken.
                Err(_) if last.replace(view.head) != Some(view.head) => {}
                Err(error) if error.is_rollback() => {
                    self.has_seen_rollback = true;
                    return ledger.pin(&self.heads).and(Err(error));
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Pins the current head of a verified ledger.
    pub(crate) fn advance(&mut self, ledger: &Ledger, dir: &Path) -> Result<(), HeadError> {
        self.verify(ledger, dir)?;
        if self.has_seen_rollback && self.is_verified {
            ledger.pin(&self.heads)?;
            self.has_seen_rollback = false;
        }
        if let Some(view) = ledger
            .last_view()
            .filter(|view| self.is_verified && self.pinned != Some(view.head))
        {
            self.heads.advance(dir, &head_of(&view, ledger))?;
            self.pinned = Some(view.head);
        }
        Ok(())
    }

    pub(crate) fn is_new(&self, head: Head) -> bool {
        self.tried != Some(head) && self.pinned != Some(head)
    }

    /// As [`advance`](Self::advance), but tries only once for each head, and ignores failures.
    pub(crate) fn advance_once(&mut self, head: Head, ledger: &Ledger, dir: &Path) {
        if self.tried != Some(head) {
            self.tried = Some(head);
            // A rollback shows in the answers. `Node::pin` and a follower report any other failure, and retry.
            let _ = self.advance(ledger, dir);
        }
    }

    /// Drops the pins of a history that this process has itself replaced with a verified one.
    pub(crate) fn reset(&mut self, dir: &Path, ledger: LedgerId) -> std::io::Result<()> {
        self.is_verified = false;
        self.pinned = None;
        self.tried = None;
        self.heads.forget(dir, Some(ledger))
    }
}

fn head_of(view: &LedgerView, ledger: &Ledger) -> PinnedHead {
    PinnedHead::new(view.state.ledger, view.head, view.state.term, ledger.now())
}
