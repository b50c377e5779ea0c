//! Whether a decision still holds, so that proposing it again would change nothing.

use super::Planner;
use crate::authorization::Authorizer;
use crate::plan::renewal::standing_renewal;
use crate::plan::repeat::still_allows;
use crate::plan::stale::grants_since;
use crate::rules::action::{Action, FreezeTarget, MemberChange};
use crate::rules::grants::CheckReason;
use crate::rules::members::Member;
use crate::rules::state::{ProposalState, ProposalStatus};

impl Planner<'_> {
    /// `vote` has passed.
    pub(super) fn is_in_force(&self, vote: &ProposalState) -> bool {
        let members = &self.ledger.members;
        match &vote.content.action {
            // An open revocation counts even while it waits for the host, because it may have ended the grant already.
            Action::AuthorizeModel(_) | Action::AuthorizeAgent(_) | Action::Delegation { .. } => {
                still_allows(&self.signed, vote.id, self.now)
            }
            Action::RevokeModel(_) | Action::RevokeAgent(_) | Action::RevokeDelegation(_) => {
                self.leaves_nothing_to_revoke(vote)
            }
            Action::EmergencyFreeze { .. } => self.is_in_first_half_of_freeze(vote),
            Action::LiftFreeze { target } => !self.is_frozen(target),
            Action::AddNode(new) => members.present(new.keys.node).is_some(),
            Action::ChangeNode(change) => members
                .present(change.node)
                .is_some_and(|member| has_details(member, change)),
            Action::RemoveNode { node } => members.present(*node).is_none(),
            Action::ReplaceKey { keys } => members
                .with_key(&keys.voting_key)
                .is_some_and(|(node, _)| node == keys.node),
            Action::UpdatePolicy { policy } => *policy == self.ledger.policy,
        }
    }

    /// A second revocation would also end the votes on grants that have been opened since the first.
    fn leaves_nothing_to_revoke(&self, vote: &ProposalState) -> bool {
        let action = &vote.content.action;
        let Some((kind, terms)) = action.revokes() else {
            return false;
        };
        if let Some(grant) = terms.grant_id {
            return standing_renewal(&self.ledger, grant).is_none();
        }

        let mut standing = self.ledger.grants.standing(kind, &terms.subject);
        let mut later = grants_since(action, vote.content.created_at, &self.signed);
        standing.next().is_none()
            && !later.any(|it| matches!(it.status, ProposalStatus::Open | ProposalStatus::Passed))
    }

    /// Later on, the same proposal asks for more time, as a renewal of a grant does.
    fn is_in_first_half_of_freeze(&self, vote: &ProposalState) -> bool {
        let now = self.now.max(self.ledger.now);
        let mut freezes = self.ledger.grants.freezes(now);
        freezes.any(|(_, freeze)| {
            let middle = freeze.from.as_micros().midpoint(freeze.until.as_micros());
            freeze.by == vote.id && now.as_micros() < middle
        })
    }

    /// Whether a recorded or pending freeze covers `target`.
    fn is_frozen(&self, target: &FreezeTarget) -> bool {
        let covers =
            |frozen: &FreezeTarget| frozen == target || *frozen == FreezeTarget::Everything;
        let mut recorded = self.ledger.grants.freezes(self.now.max(self.ledger.now));
        let pending = self.local.map(Authorizer::pending).unwrap_or_default();
        recorded.any(|(frozen, _)| covers(frozen))
            || pending
                .iter()
                .any(|stop| stop.reason == CheckReason::Frozen && covers(&stop.target))
    }
}

fn has_details(member: &Member, change: &MemberChange) -> bool {
    change.name.as_ref().is_none_or(|name| *name == member.name)
        && change.weight.is_none_or(|weight| weight == member.weight)
        && change
            .roles
            .as_ref()
            .is_none_or(|roles| *roles == member.roles)
        && (change.domain.is_none() || change.domain == member.domain)
}
