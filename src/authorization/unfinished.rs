//! A directory whose ledger is still being copied into it. Its latest revocations arrive last, so it allows nothing.

use std::io;

use super::markers::{Marker, Note};
use super::{Installation, Unavailable};
use crate::storage::backend::{Disk, create_dirs};
use crate::storage::{LedgerFiles, LockTimeout, OpenError, Upstream};
use crate::values::codes;

#[doc(hidden)]
impl Unavailable {
    /// The error of a directory that is [unfinished](Installation::mark_unfinished).
    #[must_use]
    pub fn unfinished() -> Self {
        let message = "only a part of the ledger has been copied here, so it may lack a revocation";
        Self::new(
            codes::LEDGER_UNFINISHED,
            message.to_owned(),
            Self::UNFINISHED_HINT,
        )
    }

    pub const UNFINISHED_HINT: &'static str = "wait for the command that is copying it, such as `althing join`, `import` or `export`; if that was interrupted, repeat it";
}

#[doc(hidden)]
impl Installation {
    /// Makes grants unavailable until the ledger has `entries` entries. If their number is not known, only
    /// [`mark_finished`](Self::mark_finished) ends that.
    pub fn mark_unfinished(&self, entries: Option<u64>) -> io::Result<()> {
        Marker::Unfinished(entries.unwrap_or(u64::MAX)).create(&self.dir, &Note::default())
    }

    /// Notes that the ledger has everything that its source has.
    pub fn mark_finished(&self) {
        self.discard(|marker| matches!(marker, Marker::Unfinished(_)));
    }

    /// Returns whether more than `entries` entries were to be copied here.
    #[must_use]
    pub fn is_unfinished(&self, entries: u64) -> bool {
        let mut markers = self.markers().unwrap_or_default().into_iter();
        markers.any(|marker| matches!(marker, Marker::Unfinished(all) if entries < all))
    }

    /// Updates this cache of a database, which counts as unfinished until it has once been complete.
    pub fn fill_cache(&self, database: &dyn Upstream, wait: LockTimeout) -> Result<(), OpenError> {
        let cache = LedgerFiles::of_dir(&self.dir);
        if cache.has_no_entries() {
            let marked = create_dirs(&Disk, &self.dir).and_then(|()| self.mark_unfinished(None));
            marked.map_err(|source| OpenError::Io {
                path: self.dir.clone(),
                source,
            })?;
        }
        cache.refresh_from(database, None, wait)?;
        self.mark_finished();
        Ok(())
    }
}
