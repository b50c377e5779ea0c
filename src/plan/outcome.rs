//! What has become of a proposal, in one word for scripts.

use serde::{Deserialize, Serialize};

use super::dormant::is_lost;
use super::renewal::last_renewal;
use crate::authorization::Standings;
use crate::rules::State;
use crate::rules::state::{ProposalState, ProposalStatus};
use crate::values::time::Timestamp;

/// What has become of a proposal. Only a check says whether its subject may run, which may be frozen or blocked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum ProposalOutcome {
    /// The vote is open, and can pass.
    Waiting,
    /// It has passed. If it gave a grant, that grant or its renewal has not ended.
    Approved,
    /// It ended without passing, or the remaining voters can't make it take effect.
    Refused,
    /// Its grant has expired, or was revoked or replaced by one with another scope.
    Ended,
}

#[allow(missing_docs, reason = "internal")]
impl ProposalOutcome {
    #[must_use]
    pub fn of(state: &State, vote: &ProposalState, now: Timestamp) -> Self {
        match vote.status {
            ProposalStatus::Open if !is_lost(state, vote, now) => Self::Waiting,
            ProposalStatus::Passed => {
                let grant = last_renewal(state, vote.id);
                match Standings::of(state).grant(grant, now.max(state.now)) {
                    Some(standing) if standing.is_over() => Self::Ended,
                    _ => Self::Approved,
                }
            }
            _ => Self::Refused,
        }
    }
}
