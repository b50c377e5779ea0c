//! The answer that a caller obeyed, which its record stores in place of a second verdict (REC-3).
//!
//! A stop is dated a little before anyone can see it, so judging a call again would accuse callers who obeyed a yes. An
//! answer needs no signature, because a client that lies could as well leave the call out.

use serde::{Deserialize, Deserializer};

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
    #[serde(deserialize_with = "any_rfc3339")]
    pub(crate) at: Timestamp,
    pub(crate) grant: GrantId,
    #[serde(default)]
    pub(crate) overridden: bool,
}

/// A client that has parsed the answer's time may write it back in another form.
fn any_rfc3339<'de, D: Deserializer<'de>>(input: D) -> Result<Timestamp, D::Error> {
    Timestamp::parse_rfc3339(&String::deserialize(input)?).map_err(serde::de::Error::custom)
}

/// Why a call can't have obeyed the answer that it names. The ledger at hand judges it instead.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Disregarded {
    #[error(
        "its as_of_seq, at or grant is missing or invalid; copy those and overridden from the check's answer"
    )]
    Malformed,
    #[error(
        "it is more than a minute from the row's time; check before each call, and date the row by the answer's at"
    )]
    Stale,
    #[error("this ledger lacks its entry; post the row to the server that gave the answer")]
    UnknownEntry,
    #[error("a block or a pending stop had denied its subject here for over a second")]
    StoppedHere,
    #[error(
        "its grant did not allow this row as of its entry; give the subject and the context of the check in the query"
    )]
    NotGiven,
}

/// Checks that an answer is recent enough to stand for a call at `time`, and rests on an entry of this ledger.
pub(crate) fn check_usable(
    entry: u64,
    answered_at: Timestamp,
    time: Timestamp,
    authorizer: &Authorizer,
) -> Result<(), Disregarded> {
    if time.max(answered_at) > time.min(answered_at).saturating_add(Seconds::MINUTE) {
        return Err(Disregarded::Stale);
    }
    if entry > authorizer.view().head.seq {
        return Err(Disregarded::UnknownEntry);
    }
    Ok(())
}

impl Yes {
    /// Checks that a call at `time` can have obeyed this yes.
    pub(crate) fn check(
        &self,
        question: Question<'_>,
        time: Timestamp,
        authorizer: &Authorizer,
    ) -> Result<(), Disregarded> {
        check_usable(self.as_of_seq, self.at, time, authorizer)?;

        // A block or a pending stop leaves no trace in the ledger, so no reader could tell later.
        let is_within_local_stop = |at: Timestamp| {
            let earlier = Timestamp::from_micros(at.as_micros().saturating_sub(IN_FLIGHT));
            authorizer.was_stopped_here_during(self.grant, earlier.unwrap_or(at)..=at)
        };
        if is_within_local_stop(self.at) || is_within_local_stop(time) {
            return Err(Disregarded::StoppedHere);
        }
        if !question.was_allowed_by(self.grant, authorizer.state(), self.as_of_seq, self.at) {
            return Err(Disregarded::NotGiven);
        }
        Ok(())
    }
}
