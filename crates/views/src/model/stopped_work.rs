//! What a vote would do to the work at this installation, and to the work that other members report.

use super::shared_use::{Claim, Coverage};
use althing::plan::Consequences;
use althing::rules::state::ProposalState;
use althing::{Action, GrantId, NodeId, Timestamp};

/// What a reader may know of the work in use. The warnings about a vote or a plan can't be worded without one, so no
/// screen loses them by an oversight.
pub trait WorkInUse {
    /// What passing an open vote would do to the work.
    fn if_passed(&self, vote: &ProposalState) -> StoppedWork;

    /// The same for a decision whose consequences are known, and which the ledger may not have yet.
    fn if_decided(&self, action: &Action, found: &Consequences) -> StoppedWork;
}

/// For a reader who has only the ledger, or for text that programs and outsiders get too.
pub struct LedgerOnly;

impl WorkInUse for LedgerOnly {
    fn if_passed(&self, _: &ProposalState) -> StoppedWork {
        StoppedWork::default()
    }

    fn if_decided(&self, _: &Action, _: &Consequences) -> StoppedWork {
        StoppedWork::default()
    }
}

/// For a page about one vote, which has worked out the answer already.
impl WorkInUse for StoppedWork {
    fn if_passed(&self, _: &ProposalState) -> StoppedWork {
        self.clone()
    }

    fn if_decided(&self, _: &Action, _: &Consequences) -> StoppedWork {
        self.clone()
    }
}

/// The default is for a vote that affects no known work, and for a reader who may not know.
#[derive(Debug, Clone, Default)]
pub struct StoppedWork {
    /// The work in use that passing would deny, by the grant that it loses.
    pub grants: Vec<LostGrant>,
    /// The grants that end although every member's use is known, and nobody reports using them.
    pub unreported: Vec<EndingGrant>,
    /// The versions in use that a revocation leaves allowed within its limits.
    pub survivors: Vec<Survivor>,
    /// The ended grants whose work is down until the vote passes, and where.
    pub restored: Vec<(GrantId, Vec<NodeId>)>,
    /// Whose use is known, if the vote would deny something and the reader has any list.
    pub coverage: Option<Coverage>,
    /// When the vote is decided, if it has to wait for its deadline.
    pub decided_at: Option<Timestamp>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LostGrant {
    pub id: GrantId,
    /// The work at this installation.
    pub here: Option<LocalRun>,
    /// The members that report using it.
    pub members: Vec<Claim>,
    /// The other members that report calls of it in the last day.
    pub callers: Vec<Claim>,
    /// Whether some of what it allows stays allowed. A list does not say which part a member needs.
    pub is_partly_kept: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct LocalRun {
    /// Whether the work has an open lease.
    pub is_running: bool,
    pub last_seen: Timestamp,
}

/// A grant that a decision replaces or revokes, and whose work no other grant takes over.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EndingGrant {
    pub id: GrantId,
    /// Whether it is an old version that a release retires, while a later one stays. Without a gap, that is routine.
    pub is_routine: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Survivor {
    pub id: GrantId,
    pub is_in_use_here: bool,
    pub members: Vec<Claim>,
}
