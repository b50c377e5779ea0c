//! The group's state at the time that a question is about, whether that is now or in the past.

use std::sync::Arc;

use super::past::{AsOf, HistoryPoint, NoSuchPoint, PastReplay};
use super::{Cancellation, Ledger, LedgerError};
use crate::authorization::{Authorizer, Unavailable};
use crate::chain::line::Head;
use crate::replay::UncheckedSignatures;
use crate::rules::State;
use crate::values::time::Timestamp;

/// The group's state now, or at a point in its history.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Moment {
    /// The state as it is recorded.
    pub state: Arc<State>,
    /// The same state after applying the deadlines that are known to have passed.
    pub current: Arc<State>,
    /// The last entry that the state includes.
    pub head: Head,
    /// The time at which questions are evaluated.
    pub at: Timestamp,
    authorizer: Option<(Authorizer, Timestamp)>,
}

impl Moment {
    /// Returns the present moment, as `authorizer` sees it.
    #[must_use]
    pub fn of(authorizer: Authorizer) -> Self {
        let now = authorizer.now();
        Self::open_ended(authorizer, now)
    }

    fn open_ended(authorizer: Authorizer, at: Timestamp) -> Self {
        let view = authorizer.view();
        let current = match authorizer.state() {
            current if at >= current.now => Arc::clone(current),
            _ => Arc::new(view.state.settled(at).into_owned()),
        };
        Self {
            state: Arc::clone(&view.state),
            current,
            head: view.head,
            at: at.max(view.state.now),
            authorizer: Some((authorizer, at)),
        }
    }

    /// The point at which `replay` stopped, evaluated at `at` or else at the time of its last entry.
    ///
    /// # Errors
    /// [`NoSuchPoint`] if the history has no such point.
    pub fn past(replay: PastReplay<'_>, at: Option<Timestamp>) -> Result<Self, NoSuchPoint> {
        let (state, head) = replay.end()?;
        Ok(Self::recorded(state, head, at))
    }

    fn recorded(state: Arc<State>, head: Head, at: Option<Timestamp>) -> Self {
        let at = at.unwrap_or(state.now);
        Self {
            current: Arc::new(state.settled(at).into_owned()),
            state,
            head,
            at,
            authorizer: None,
        }
    }

    /// Returns the authorizer that answers questions, and the time for which it answers. Returns `None` for a moment
    /// that is answered from the recorded history alone.
    #[must_use]
    pub fn authorizer(&self) -> Option<(&Authorizer, Timestamp)> {
        let (authorizer, at) = self.authorizer.as_ref()?;
        Some((authorizer, *at))
    }
}

impl Ledger {
    /// The group as of `asked`; `Ok(None)` if the history has no such point.
    #[doc(hidden)]
    pub fn moment(
        &self,
        asked: AsOf,
        cancellation: &Cancellation,
    ) -> Result<Option<Moment>, Unavailable> {
        let view = self.view()?;
        let is_all = match asked.known {
            None => true,
            Some(HistoryPoint::Seq(seq)) => seq == view.head.seq,
            Some(HistoryPoint::Time(time)) => time >= view.state.now,
        };

        let judged = asked.judged.or(asked.known.and_then(HistoryPoint::time));
        match (asked.known, judged) {
            // An answer for a time after the last entry depends on whether entries are missing, which the authorizer
            // knows.
            (_, Some(at)) if is_all && at >= view.state.now => {
                Ok(Some(Moment::open_ended(self.authorizer_for(at)?, at)))
            }
            (None, None) => Ok(Some(Moment::of(self.authorizer()?))),
            (_, at) if is_all => {
                let (state, head) = (Arc::clone(&view.state), view.head);
                Ok(Some(Moment::recorded(state, head, at)))
            }
            (known, at) => {
                let known = known.unwrap_or(HistoryPoint::Seq(view.head.seq));
                let replay = self
                    .replay_to(known, view.head.seq, cancellation)
                    .map_err(Arc::new)?;
                Ok(Moment::past(replay, at).ok())
            }
        }
    }

    fn replay_to(
        &self,
        point: HistoryPoint,
        last: u64,
        cancellation: &Cancellation,
    ) -> Result<PastReplay<'static>, LedgerError> {
        // The signatures were verified when these entries were first read.
        let mut replay = PastReplay::new(&UncheckedSignatures, point);
        for line in self.live().files.range(1, last)? {
            cancellation.check()?;
            if !replay.line(&line?)? {
                break;
            }
        }
        Ok(replay)
    }
}
