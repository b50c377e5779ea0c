//! How a vote ended, as people would say it.

use althing::ProposalStatus;
use althing::rules::state::ProposalState;

/// A proposal's status. The ledger calls every vote "rejected" that does not pass, even if nobody was against it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    Open,
    Passed,
    /// More than a third of the votes that were cast are rejections.
    Rejected,
    /// The deadline passed with too few votes.
    Lapsed,
    Failed,
    Withdrawn,
    Superseded,
}

impl Outcome {
    pub fn of(proposal: &ProposalState) -> Self {
        let end = proposal.ended.as_ref();
        match end.and_then(|end| end.decision.as_ref()) {
            Some(count) => Self::counted(proposal.status, count.approve, count.reject),
            None => Self::counted(proposal.status, 0, 0),
        }
    }

    pub const fn counted(status: ProposalStatus, approve: u64, reject: u64) -> Self {
        match status {
            ProposalStatus::Open => Self::Open,
            ProposalStatus::Passed => Self::Passed,
            ProposalStatus::Rejected if approve < reject.saturating_mul(2) => Self::Rejected,
            ProposalStatus::Rejected => Self::Lapsed,
            ProposalStatus::Failed => Self::Failed,
            ProposalStatus::Withdrawn => Self::Withdrawn,
            ProposalStatus::Superseded => Self::Superseded,
        }
    }

    pub const fn name(self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::Passed => "passed",
            Self::Rejected => "rejected",
            Self::Lapsed => "lapsed",
            Self::Failed => "failed",
            Self::Withdrawn => "withdrawn",
            Self::Superseded => "superseded",
        }
    }
}
