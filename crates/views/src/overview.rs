//! A whole state at one point of the history.

use serde::Serialize;

use super::SettledState;
use super::authorizations::{AuthorizationList, FreezeView, GrantView};
use super::nodes::{NodeList, NodeName};
use althing::{Digest, LedgerId, Timestamp};

/// The group's state, and the point in the history that it is for.
#[derive(Debug, Clone, Serialize, schemars::JsonSchema)]
pub struct StateView {
    /// The ledger.
    pub ledger: LedgerId,
    /// The group's name.
    pub name: String,
    /// The member that writes the ledger.
    pub host: NodeName,
    /// The number of entries.
    pub entries: u64,
    /// The hash of the last entry.
    pub head: Digest,
    /// The time that the view is for.
    pub at: Timestamp,
    /// The hash of the state as it is recorded.
    pub state_hash: Digest,
    /// Whether signatures were verified when the state was built.
    pub signatures_checked: bool,
    /// The members.
    #[serde(flatten)]
    pub members: NodeList,
    /// All grants, in order of issue.
    pub authorizations: Vec<GrantView>,
    /// The number of open votes.
    pub open_proposals: usize,
    /// The active freezes.
    pub freezes: Vec<FreezeView>,
}

impl StateView {
    /// The state after the entry whose hash is `head`.
    #[must_use]
    pub fn of(state: &SettledState<'_>, head: Digest, signatures_checked: bool) -> Self {
        Self::with_hash(state, head, signatures_checked, state.recorded.hash())
    }

    /// As [`of`](Self::of), for a caller that already knows the hash of the recorded state.
    #[must_use]
    pub fn with_hash(
        state: &SettledState<'_>,
        head: Digest,
        signatures_checked: bool,
        state_hash: Digest,
    ) -> Self {
        Self {
            ledger: state.ledger,
            name: state.name.to_string(),
            host: NodeName::of(state, state.host.node),
            entries: state.recorded.entries,
            head,
            at: state.at,
            state_hash,
            signatures_checked,
            members: NodeList::of(state),
            authorizations: AuthorizationList::of(state).authorizations,
            open_proposals: state.proposals.open().count(),
            freezes: FreezeView::all(state, None),
        }
    }
}
