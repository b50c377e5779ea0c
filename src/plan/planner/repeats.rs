//! Finds the vote that a proposal repeats, so that proposing is safe to retry and approvals are not split.

use super::Planner;
use crate::authorization::Standings;
use crate::guards::{is_defeated, is_outgrown};
use crate::ledger::signing::ProposalDraft;
use crate::plan::dormant::is_abandoned;
use crate::plan::{ADDED_TERM, crossing};
use crate::rules::action::{Action, GrantTerms};
use crate::rules::kind::Decision;
use crate::rules::state::{ProposalState, ProposalStatus};
use crate::values::id::{GrantId, ProposalId};

impl Planner<'_> {
    /// The open vote that takes the place of a new proposal. If several do, it is the one with the most approvals.
    pub(super) fn open_repeat(&self, draft: &ProposalDraft, approves: bool) -> Option<ProposalId> {
        // This leaves out a kept proposal, whose retry has to report again that the host lacks it.
        let state = self.state_for(&draft.action);
        let subject = draft.action.subject().unwrap_or_default();
        let repeats = state.proposals.open_about(&subject).filter(|vote| {
            let is_same_text = draft.is_said_by(&vote.content);
            // The approval of a stop extends to identical stops anyway.
            if draft.action.is_stop() {
                return is_same_text && vote.content.proposer == self.member;
            }

            let has_same_terms =
                vote.content.action == draft.action && vote.content.parameters == draft.parameters;
            // With another title or description, a member can make a new case for terms that were voted down.
            let would_split = || approves && !is_defeated(state, vote);
            has_same_terms && (is_same_text || would_split()) && self.can_join(vote)
        });
        let best = repeats.min_by_key(|vote| std::cmp::Reverse(state.tally(vote).approve));
        best.map(|vote| vote.id)
    }

    /// Proposing again is the way out of each of these cases, so it must open a new vote.
    fn can_join(&self, vote: &ProposalState) -> bool {
        let mut crossed = crossing::undone_by(&self.signed, vote);
        vote.electorate.contains_key(&self.member)
            && !self.imagined.contains(&vote.id)
            && !is_outgrown(&self.ledger, vote)
            && !is_abandoned(&self.ledger, vote)
            && !crossed.any(|revocation| revocation.ended.is_some())
            && self.check_ballot(vote.id, Decision::Approve).is_ok()
    }

    /// The passed vote that a draft repeats word for word, if what it decided is still in force.
    pub(super) fn passed_repeat(&self, draft: &ProposalDraft) -> Option<ProposalId> {
        let mut identical = self.ledger.proposals.identical(&draft.action);
        let found = identical.find(|vote| {
            vote.status == ProposalStatus::Passed
                && draft.is_said_by(&vote.content)
                && self.is_in_force(vote)
        });
        let id = found
            .map(|vote| vote.id)
            .or_else(|| self.repeated_replacement(draft))?;
        (!self.imagined.contains(&id)).then_some(id)
    }

    fn is_in_force(&self, vote: &ProposalState) -> bool {
        match &vote.content.action {
            Action::UpdatePolicy { policy } => *policy == self.ledger.policy,
            action => action.grants().is_some() && self.still_allows(vote.id),
        }
    }

    /// Whether a grant, or its latest renewal, allows now or later.
    fn still_allows(&self, mut id: GrantId) -> bool {
        let grants = &self.ledger.grants;
        let Some(first) = grants.get(id) else {
            return false;
        };
        while let Some((by, _)) = grants.get(id).and_then(|grant| grant.ended)
            && let Some(next) = grants.get(by)
            && next.terms.subject == first.terms.subject
            && next.terms.scope == first.terms.scope
        {
            id = by;
        }

        // A revocation that waits for the host may have ended it already.
        let mut open = self
            .signed
            .proposals
            .open_about(first.terms.subject.as_str());
        let is_contested = open.any(|vote| vote.content.action.revokes().is_some());
        !is_contested && !Standings::of(&self.ledger).periods(id, self.now).is_empty()
    }

    /// Once a renewal or an upgrade has passed, the same request would replace the grant that it has just issued. That
    /// counts as a repeat during the first half of the grant's life, and as its renewal afterwards.
    fn repeated_replacement(&self, draft: &ProposalDraft) -> Option<ProposalId> {
        let (_, terms) = draft.action.grants()?;
        let id = *terms.replaces.first()?;
        let earlier = &self.ledger.proposals.get(id)?.content;
        let grant = self.ledger.grants.get(id)?;
        if terms.replaces.len() > 1 || grant.terms.replaces.is_empty() {
            return None;
        }

        let mut again = draft.clone();
        let (Action::AuthorizeModel(asked)
        | Action::AuthorizeAgent(asked)
        | Action::Delegation { terms: asked, .. }) = &mut again.action
        else {
            return None;
        };
        *asked = GrantTerms {
            replaces: grant.terms.replaces.clone(),
            // A renewal that adds its term to the old end computes another date each time.
            expires_at: match draft.parameters.contains_key(ADDED_TERM) {
                true => grant.terms.expires_at,
                false => terms.expires_at,
            },
            ..terms.clone()
        };

        let is_recent = grant.expires_at.is_none_or(|end| {
            self.now.as_micros() < grant.granted_at.as_micros().midpoint(end.as_micros())
        });
        (again.is_said_by(earlier) && is_recent && self.still_allows(id)).then_some(id)
    }
}
