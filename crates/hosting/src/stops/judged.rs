//! A pooled stop, judged against a ledger.

use super::count::{self, Resting};
use althing::authorization::PendingDenial;
use althing::rules::state::ProposalState;
use althing::{ProposalStatus, Seconds, State, Timestamp};

/// How far ahead a statement may be dated. A slow clock here must not delay a stop.
const MAX_LEAD: Seconds = Seconds::DAY;

/// The latest date that a pooled statement may have.
pub(super) fn latest_date(state: &State, now: Timestamp) -> Timestamp {
    now.max(state.now).saturating_add(MAX_LEAD)
}

/// Why a stop that was complete needs further ballots.
#[derive(Clone, Copy)]
pub(super) enum Lack {
    Rotated,
    Overtaken,
}

impl Lack {
    const fn reason(self) -> &'static str {
        match self {
            Self::Rotated => "a voter has changed keys",
            Self::Overtaken => {
                "its signers' one minority freeze went to another vote, so more than half have to approve"
            }
        }
    }
}

pub(super) struct Stop {
    /// The vote with recorded and pooled ballots.
    pub(super) vote: ProposalState,
    pub(super) is_recorded: bool,
    pub(super) decided: Option<count::Decided>,
    /// What it denies if it is complete, even after that has ended.
    pub(super) denial: Option<PendingDenial>,
    pub(super) is_dismissed: bool,
    pub(super) resting: Resting,
    /// Its proposal is unrecorded, and the host would refuse the key that signed it.
    pub(super) is_orphaned: bool,
    /// Why it needs further ballots to be recorded, although it was complete and goes on denying.
    pub(super) lack: Option<Lack>,
}

impl Stop {
    /// Whether it was signed under a clock that was far ahead. It must not attract the approvals that a new one needs.
    pub(super) fn is_misdated(&self, state: &State, now: Timestamp) -> bool {
        self.vote.content.created_at > latest_date(state, now)
    }

    pub(super) fn is_closed(&self) -> bool {
        self.vote.status != ProposalStatus::Open
    }

    pub(super) fn denies(&self, state: &State, now: Timestamp) -> bool {
        self.denial
            .as_ref()
            .is_some_and(|denial| denial.applies(state, now))
    }

    /// Returns whether further ballots could get it recorded. Otherwise members have to propose it again.
    pub(super) fn takes_ballots(&self, state: &State, now: Timestamp) -> bool {
        self.final_obstacle(state, now).is_none()
    }

    /// Why it must not be sent to the host, which would open its vote on arrival.
    pub(super) fn obstacle(&self, state: &State, now: Timestamp) -> Option<&'static str> {
        self.final_obstacle(state, now)
            .or(self.lack.map(Lack::reason))
    }

    /// An obstacle that no ballot removes.
    fn final_obstacle(&self, state: &State, now: Timestamp) -> Option<&'static str> {
        let is_later_grant = |other: &ProposalState| {
            self.decided
                .as_ref()
                .is_some_and(|decided| other.content.created_at > decided.at)
                && matches!(other.status, ProposalStatus::Open | ProposalStatus::Passed)
                && althing::authorization::overtakes(
                    &self.vote.content.action,
                    &other.content.action,
                )
                && other.content.action.grants().is_some()
        };
        if self.is_closed() {
            Some("the vote has closed")
        } else if self.is_orphaned {
            Some("its proposer has left or changed keys")
        } else if state.proposals.iter().any(is_later_grant) {
            Some("it would end a grant that was proposed later")
        } else if !self.is_recorded && now >= self.vote.deadline && !self.denies(state, now) {
            Some("its voting day ended before the host could record it")
        } else {
            None
        }
    }
}
