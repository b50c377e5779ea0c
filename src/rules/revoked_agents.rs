//! Revoking an agent as a whole leaves the delegations that it holds unchanged in the state. Checks and receipts treat
//! them as revoked.

use std::collections::BTreeMap;

use super::State;
use super::action::Action;
use super::grants::{Grant, Grants};
use super::kind::{GrantKind, ProposalKind};
use super::state::ProposalStatus;
use crate::values::id::{GrantId, ProposalId, Subject};
use crate::values::time::Timestamp;

/// The entries, proposals and times at which agents were revoked as a whole.
#[derive(Debug, Clone)]
pub(crate) struct RevokedAgents(BTreeMap<Subject, Vec<(u64, ProposalId, Timestamp)>>);

impl RevokedAgents {
    #[must_use]
    pub(crate) fn of(state: &State) -> Self {
        let mut revoked = BTreeMap::<_, Vec<_>>::new();
        let mut votes = state.proposals.of_kinds(&[ProposalKind::RevokeAgent]);
        votes.retain(|vote| vote.status == ProposalStatus::Passed);
        for vote in votes {
            if let (Action::RevokeAgent(terms), Some(end)) = (&vote.content.action, &vote.ended)
                && terms.grant_id.is_none()
            {
                revoked
                    .entry(terms.subject.clone())
                    .or_default()
                    .push((end.entry, vote.id, end.at));
            }
        }
        Self(revoked)
    }

    pub(crate) fn times(&self) -> impl Iterator<Item = Timestamp> {
        self.0.values().flatten().map(|(.., at)| *at)
    }

    /// The first revocation of the agent that holds this delegation, or a delegation above it in the chain, after the
    /// vote on that delegation had opened. As between grants of one kind (CON-15), the later decision wins.
    #[must_use]
    pub(crate) fn ending(&self, id: GrantId, state: &State) -> Option<(ProposalId, Timestamp)> {
        let delegations =
            lineage(&state.grants, id).filter(|(_, grant)| grant.kind == GrantKind::Delegation);
        let endings = delegations.flat_map(|(id, grant)| {
            let opened = state.proposals.get(id).map(|vote| vote.entry);
            let revocations = self.0.get(&grant.terms.subject).into_iter().flatten();
            revocations.filter(move |(entry, ..)| opened < Some(*entry))
        });
        endings.min().map(|(_, by, at)| (*by, *at))
    }

    pub(crate) fn ends(&self, id: GrantId, state: &State, at: Timestamp) -> bool {
        self.ending(id, state).is_some_and(|(_, time)| time <= at)
    }
}

/// A grant, followed by the grants that it was delegated from, nearest first.
pub(crate) fn lineage(grants: &Grants, id: GrantId) -> impl Iterator<Item = (GrantId, &Grant)> {
    let found = |id| Some((id, grants.get(id)?));
    std::iter::successors(found(id), move |(_, grant)| found(grant.parent?))
}
