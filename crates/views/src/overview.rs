//! A whole state at one point of the history.

use serde::Serialize;

use super::SettledState;
use super::authorizations::{AuthorizationList, FreezeView, GrantView};
use super::nodes::{NodeList, NodeName};
use althing::{Digest, LedgerId, Timestamp};

/// Everything that holds, and where in the history that is.
#[derive(Debug, Clone, Serialize, schemars::JsonSchema)]
pub struct StateView {
    /// The ledger.
    pub ledger: LedgerId,
    /// The group's name for itself.
    pub name: String,
    /// The member that writes the ledger.
    pub host: NodeName,
    /// The number of entries.
    pub entries: u64,
    /// The hash of the last one.
    pub head: Digest,
    /// The time of all this.
    pub at: Timestamp,
    /// The hash of the state as it is recorded.
    pub state_hash: Digest,
    /// True if the signatures were checked when the state was made.
    pub signatures_checked: bool,
    /// The members.
    #[serde(flatten)]
    pub members: NodeList,
    /// All grants in the order in which they were given.
    pub authorizations: Vec<GrantView>,
    /// The number of open votes.
    pub open_proposals: usize,
    /// The freezes that are on.
    pub freezes: Vec<FreezeView>,
}

impl StateView {
    /// The state behind the entry whose hash is `head`.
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
