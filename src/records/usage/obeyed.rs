//! The answer that a caller obeyed, which its record stores in place of a second verdict (REC-3).
//!
//! A stop is dated a little before anyone can see it, so judging a call again would accuse callers who obeyed a yes. An
//! answer needs no signature, because a client that lies could as well leave the call out.

use serde::Deserialize;

use crate::authorization::{Authorizer, Question};
use crate::values::id::GrantId;
use crate::values::time::{Seconds, Timestamp};

/// The field of a posted row that holds its [`Yes`].
pub(crate) const FIELD: &str = "althing_answer";

/// How long a call may still rely on a yes after its installation has begun to deny, in microseconds.
const IN_FLIGHT: u64 = 1_000_000;

/// The fields of a check's answer that a record needs.
#[derive(Debug, Clone, Copy, Deserialize)]
pub(crate) struct Yes {
    pub(crate) as_of_seq: u64,
    pub(crate) at: Timestamp,
    pub(crate) grant: GrantId,
    #[serde(default)]
    pub(crate) overridden: bool,
}

/// Returns whether an answer is recent enough to stand for a call at `time`, and rests on an entry of this ledger.
pub(crate) fn is_usable(
    entry: u64,
    answered_at: Timestamp,
    time: Timestamp,
    authorizer: &Authorizer,
) -> bool {
    let is_near = time.max(answered_at) <= time.min(answered_at).saturating_add(Seconds::MINUTE);
    is_near && entry <= authorizer.view().head.seq
}

impl Yes {
    /// Returns whether a call at `time` can have obeyed this yes. If not, the ledger at hand judges the call.
    pub(crate) fn holds(
        &self,
        question: Question<'_>,
        time: Timestamp,
        authorizer: &Authorizer,
    ) -> bool {
        // A block or a pending stop leaves no trace in the ledger, so no reader could tell later.
        let is_within_local_stop = |at: Timestamp| {
            let earlier = Timestamp::from_micros(at.as_micros().saturating_sub(IN_FLIGHT));
            let mut moments = earlier.into_iter().chain([at]);
            moments.all(|at| authorizer.was_stopped_here(self.grant, at))
        };
        is_usable(self.as_of_seq, self.at, time, authorizer)
            && !is_within_local_stop(self.at)
            && !is_within_local_stop(time)
            && question.was_allowed_by(self.grant, authorizer.state(), self.as_of_seq, self.at)
    }
}
