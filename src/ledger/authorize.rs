//! Authorization questions to an open ledger.

use std::sync::Arc;

use super::live::LiveView;
use super::{Ledger, LedgerError, LedgerView, reading_pages};
use crate::authorization::{
    Answer, Authorizer, HeadError, PinnedHead, PinnedHeads, Question, Snapshot, Unavailable,
};
use crate::storage::backend::Storage;
use crate::values::time::{Seconds, Timestamp};

type Shared<T> = Result<T, Arc<LedgerError>>;

impl<S: Storage + Clone + Send + Sync + 'static> Ledger<S> {
    /// Prefer `Node::authorize`, which has the safeguards that [a `Ledger` lacks](Self). Decides whether a subject may
    /// act now, by the files as they are.
    ///
    /// # Errors
    /// [`Unavailable`] if this installation can't tell. Treat that as a denial.
    pub fn authorize(&self, question: Question<'_>) -> Result<Answer, Unavailable> {
        self.authorizer_or_last()?.authorize(question)
    }

    /// The ledger and the installation's health as of now, for several consistent answers.
    ///
    /// # Errors
    /// [`Unavailable`] if the ledger can't be read.
    pub fn authorizer(&self) -> Result<Authorizer, Unavailable> {
        let current = self.live().authorizer(LiveView::current);
        current.map_err(|error| Unavailable::of_stalled_disk().unwrap_or_else(|| error.into()))
    }

    /// As [`authorizer`](Self::authorizer), if that needs no entries to be read. For callers that must not block.
    #[must_use]
    pub fn try_authorizer(&self) -> Option<Authorizer> {
        let current = |live: &LiveView<S>| {
            let view = live.is_current().then(|| live.last()).flatten();
            view.ok_or_else(|| Arc::new(LedgerError::Behind))
        };
        self.live().authorizer(current).ok()
    }

    /// As [`authorizer`](Self::authorizer). While the ledger can't be read, it returns one for the last readable
    /// state, which denies what is blocked or stopped here and is unavailable for everything else. Callers may ride
    /// out an outage, but a block has to stop the subject at once.
    ///
    /// # Errors
    /// [`Unavailable`] if not even the ledger directory can be listed.
    pub fn authorizer_or_last(&self) -> Result<Authorizer, Unavailable> {
        self.authorizer()
            .or_else(|cause| self.last_authorizer(cause))
    }

    /// The fallback of [`authorizer_or_last`](Self::authorizer_or_last), for callers that gave up waiting.
    #[doc(hidden)]
    pub fn last_authorizer(&self, cause: Unavailable) -> Result<Authorizer, Unavailable> {
        let last = self.last_view();
        match last.and_then(|last| self.live().authorizer(|_| Ok(last)).ok()) {
            Some(authorizer) => Ok(authorizer.unreadable(cause)),
            None => Err(cause),
        }
    }

    /// An authorizer that can answer for `at`, even if that is in the future.
    pub(super) fn authorizer_for(&self, at: Timestamp) -> Result<Authorizer, Unavailable> {
        Ok(self.live().authorizer_at(LiveView::current, Some(at))?)
    }

    /// Makes every grant unavailable once the host's last signature is older than `limit`. Without a limit, grants
    /// are unavailable after seven days out of touch with the group. The limit applies to all clones of this ledger.
    pub fn set_max_staleness(&self, limit: Option<Seconds>) {
        self.live().monitor.set_max_staleness(limit);
    }

    /// The limit from [`set_max_staleness`](Self::set_max_staleness).
    #[must_use]
    pub fn max_staleness(&self) -> Option<Seconds> {
        self.live().monitor.max_staleness()
    }

    /// Reads [this ledger's clock](super::LedgerOptions::clock).
    #[must_use]
    pub fn now(&self) -> Timestamp {
        (self.options().clock)()
    }

    /// Verifies the ledger against its pinned head, and then pins the current one. Call it after opening the ledger,
    /// and whenever it has grown.
    ///
    /// # Errors
    /// [`HeadError`]. After a [mismatch](HeadError::is_mismatch), grants are unavailable and submissions are refused
    /// until the ledger has caught up or failed over.
    pub fn pin(&self, heads: &PinnedHeads) -> Result<(), HeadError> {
        let live = self.live();
        let unreadable = |error| HeadError::unreadable(&std::io::Error::other(error));
        let ledger = live.current().map_err(unreadable)?.state.ledger;
        live.monitor.require(heads.applicable(self.dir(), ledger)?);
        let (view, local) = live.snapshot(LiveView::current).map_err(unreadable)?;
        if let Some(mismatch) = local.rollback() {
            return Err(mismatch.clone());
        }
        let now = (live.options.clock)();
        heads.advance(
            self.dir(),
            &PinnedHead::new(ledger, view.head, view.state.term, now),
        )?;
        heads.sync()
    }
}

impl<S: Storage> LiveView<S> {
    fn snapshot(
        &self,
        view: impl FnOnce(&Self) -> Shared<Arc<LedgerView>>,
    ) -> Shared<(Arc<LedgerView>, Arc<Snapshot>)> {
        let facts = self.monitor.facts().map_err(LedgerError::from)?;
        let view = view(self)?;
        let verifier = self.options.verifier.as_ref();
        let local = reading_pages(|| self.monitor.snapshot(&facts, &view, &self.files, verifier))?;
        Ok((view, local))
    }

    pub(super) fn authorizer(
        &self,
        view: impl FnOnce(&Self) -> Shared<Arc<LedgerView>>,
    ) -> Shared<Authorizer> {
        self.authorizer_at(view, None)
    }

    fn authorizer_at(
        &self,
        view: impl FnOnce(&Self) -> Shared<Arc<LedgerView>>,
        earliest: Option<Timestamp>,
    ) -> Shared<Authorizer> {
        let (view, local) = self.snapshot(view)?;
        let now = (self.options.clock)();
        let now = earliest.map_or(now, |earliest| earliest.max(now));
        let settle = |view: &LedgerView, until| self.settled(view, until);
        let (cached_at, problem) = {
            let freshness = self.cache.freshness();
            (freshness.complete_at, freshness.problem())
        };
        let authorizer = reading_pages(|| Authorizer::new(view, local, now, cached_at, settle))?;
        Ok(authorizer.with_database_problem(problem))
    }

    /// Refuses a write that would fork the group's history: on a replica or a copy, or after a rollback.
    pub(super) fn check_writable(&self) -> Result<(), LedgerError> {
        let facts = self.monitor.facts()?;
        let check = || {
            let view = self.last().ok_or(LedgerError::Starting)?;
            let verifier = self.options.verifier.as_ref();
            self.monitor
                .snapshot(&facts, &view, &self.files, verifier)
                .check_writable()
        };
        // Another process may have supplied the missing entries.
        check().or_else(|_| self.read_on().and_then(|()| check()))
    }
}
