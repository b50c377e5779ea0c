//! Finds the vote that a proposal repeats, so that proposing is safe to retry and approvals are not split.

use super::Planner;
use crate::authorization::Standings;
use crate::ledger::signing::ProposalDraft;
use crate::plan::dormant::{is_abandoned, is_lost};
use crate::plan::guards::is_outgrown;
use crate::plan::outgrown::has_other_members;
use crate::plan::renewal::last_renewal;
use crate::plan::repeat::{
    due_grant, in_any_month, is_same_grant, open_revocations, revocation_of, still_allows,
};
use crate::plan::restoration::revoking_vote;
use crate::plan::stale::{has_grant_since, is_stale};
use crate::plan::{ADDED_TERM, Caution, Intent, crossing};
use crate::rules::action::Action;
use crate::rules::kind::Decision;
use crate::rules::state::{Elector, ProposalState, ProposalStatus};
use crate::rules::statements::MemberKeys;
use crate::values::id::{GrantId, ProposalId};

impl Planner<'_> {
    /// `draft` with the key claim of an earlier proposal that differs in nothing else. A claim that is made anew has
    /// another signature each time.
    pub(super) fn with_earlier_claim(&self, draft: &ProposalDraft) -> ProposalDraft {
        let mut draft = draft.clone();
        if claim_of(&mut draft.action).is_none() {
            return draft;
        }
        let subject = draft.action.subject().unwrap_or_default();
        for vote in self.signed.proposals.latest_about(&subject) {
            let mut earlier = vote.content.action.clone();
            if let (Some(old), Some(new)) = (claim_of(&mut earlier), claim_of(&mut draft.action)) {
                old.proof.clone_from(&new.proof);
            }
            if earlier == draft.action {
                draft.action = vote.content.action.clone();
                break;
            }
        }
        draft
    }

    /// The open vote that takes the place of a new proposal. If several do, it is the one with the most approvals.
    pub(super) fn open_repeat(&self, draft: &ProposalDraft, approves: bool) -> Option<ProposalId> {
        let state = &self.signed;
        let subject = draft.action.subject().unwrap_or_default();
        let open = state.proposals.open_about(&subject).filter(|vote| {
            self.is_open(vote.id)
                && self.is_recorded_or_kept(vote.id)
                && !self.has_withdrawn(vote.id)
                && !self.imagined.contains(&vote.id)
        });
        let repeats = open.filter(|vote| {
            let is_same_text = draft.is_said_by(&vote.content);
            // The approval of another member's stop extends to identical stops anyway.
            if draft.action.is_stop() {
                return is_same_text && self.is_own_current_stop(vote);
            }

            let has_same_terms =
                vote.content.action == draft.action && draft.has_parameters_of(&vote.content);
            // With another title or description, a member can make a new case for terms that were voted down, or put
            // them to today's members.
            let would_split =
                || approves && !is_lost(state, vote, self.now) && !has_other_members(state, vote);
            has_same_terms && (is_same_text || would_split()) && self.can_join(vote)
        });
        let best = repeats.min_by_key(|vote| std::cmp::Reverse(state.tally(vote).approve));
        best.map(|vote| vote.id)
    }

    /// Whether the member has proposed an open stop, still stands by it, and would get nothing more from a new one.
    fn is_own_current_stop(&self, vote: &ProposalState) -> bool {
        let last = self.last_ballot(vote.id);
        vote.content.proposer == self.member
            && last.is_none_or(|last| last.decision == Decision::Approve)
            && self.now < vote.deadline
            && !is_outgrown(&self.ledger, vote)
            && !is_stale(&self.signed, &vote.content)
            && !has_grant_since(vote, &self.signed)
    }

    /// Proposing again is the way out of each of these cases, so it must open a new vote.
    fn can_join(&self, vote: &ProposalState) -> bool {
        let mut crossed = crossing::undone_by(&self.signed, vote);
        vote.electorate.contains_key(&self.member)
            && !is_outgrown(&self.ledger, vote)
            && !is_abandoned(&self.ledger, vote)
            && !crossed.any(|revocation| revocation.ended.is_some())
            && self.check_ballot(vote.id, Decision::Approve).is_ok()
    }

    /// The latest passed vote that a draft repeats, if what it decided is still in force.
    pub(super) fn passed_repeat(
        &self,
        intent: &Intent,
        draft: &ProposalDraft,
        approves: bool,
    ) -> Option<ProposalId> {
        let identical = Vec::from_iter(self.ledger.proposals.identical(&draft.action));
        let found = identical.into_iter().rfind(|vote| {
            vote.status == ProposalStatus::Passed
                && (draft.is_said_by(&vote.content) || approves && self.has_joined(draft, vote))
                && self.is_in_force(vote)
        });
        let id = found
            .map(|vote| vote.id)
            .or_else(|| self.repeated_replacement(intent, draft))?;
        (!self.imagined.contains(&id)).then_some(id)
    }

    /// Whether an earlier attempt at `draft` gave its approval to `vote`, which has the same action in other words.
    fn has_joined(&self, draft: &ProposalDraft, vote: &ProposalState) -> bool {
        if vote.content.proposer == self.member || !self.ledger.has_approved(vote, self.member) {
            return false;
        }
        if !draft.action.is_stop() {
            // Joining leaves no trace of the member's own words. Once a grant is due, other words ask for a new term.
            return draft.has_parameters_of(&vote.content)
                && due_grant(&self.ledger, vote.id, None, self.now).is_none();
        }
        let mut twins = self.ledger.proposals.identical(&draft.action);
        twins.any(|own| {
            own.content.proposer == self.member
                && draft.is_said_by(&own.content)
                && vote.ended.as_ref().is_some_and(|end| own.entry < end.entry)
        })
    }

    /// Why a repeated proposal must not be approved: that would overturn what people have decided since. `open` is the
    /// vote that it joins.
    pub(super) fn reason_to_withhold(
        &self,
        intent: &Intent,
        draft: &ProposalDraft,
        open: Option<ProposalId>,
    ) -> Option<Caution> {
        let action = &draft.action;
        if action.is_stop() {
            return None;
        }
        if let Some(vote) = open.and_then(|id| self.signed.proposals.get(id))
            && let Some(elector) = vote.electorate.get(&self.member)
            && let Some(cast) = elector.last_vote()
        {
            let differs = elector.rejects() || cast.ballot.content().decision != Decision::Approve;
            return differs.then_some(Caution::VotedOtherwise(vote.id));
        }
        if intent.is_confirmed {
            return None;
        }
        if let Some(id) = self.restored_grant(action).or(self.revoked_version(action)) {
            return Some(Caution::GrantEnded(id));
        }

        // The latest vote that passed overrules whatever came before it.
        let drafts = in_any_month(intent, draft);
        let mut identical = Vec::new();
        for draft in &drafts {
            identical.extend(self.signed.proposals.identical(&draft.action));
        }
        identical.sort_by_key(|vote| vote.entry);
        for vote in identical.into_iter().rev() {
            if vote
                .electorate
                .get(&self.member)
                .is_some_and(Elector::rejects)
            {
                return Some(Caution::VotedOtherwise(vote.id));
            }
            if vote.status == ProposalStatus::Passed {
                return self
                    .was_ended(vote.id)
                    .then_some(Caution::GrantEnded(vote.id));
            }
        }
        None
    }

    /// The revoked grant that an action names as the one that it replaces.
    fn restored_grant(&self, action: &Action) -> Option<GrantId> {
        let (_, terms) = action.grants()?;
        let mut replaced = terms.replaces.iter().copied();
        replaced.find(|id| revoking_vote(&self.ledger, *id).is_some())
    }

    /// The last grant of the version that a replacement goes back to, if it was revoked or is up for revocation. Its
    /// terms need not be identical, because `renew` inherits them from today's grant.
    fn revoked_version(&self, action: &Action) -> Option<GrantId> {
        let (kind, terms) = action.grants()?;
        let grants = &self.ledger.grants;
        let is_same_version = |id: &GrantId| {
            let old = grants.get(*id);
            old.is_some_and(|old| crossing::allows_again(&terms.scope, &old.terms.scope))
        };
        if terms.replaces.is_empty() || terms.replaces.iter().any(is_same_version) {
            return None;
        }

        let all = grants.of(kind, &terms.subject);
        let last = all.iter().copied().rfind(is_same_version)?;
        let is_contested = grants.stands(last) && self.was_ended(last);
        (is_contested || revocation_of(&self.ledger, last).is_some()).then_some(last)
    }

    /// Whether a grant, or its latest renewal, was revoked or replaced by other terms. An open revocation counts,
    /// because a second grant would outlast it.
    fn was_ended(&self, id: GrantId) -> bool {
        let id = last_renewal(&self.ledger, id);
        let standing = Standings::of(&self.ledger).grant(id, self.now.max(self.ledger.now));
        standing.is_some_and(|it| it.ended_by.is_some())
            || open_revocations(&self.signed, id).next().is_some()
    }

    /// Once a renewal or an upgrade has passed, the same request would replace the grant that it has just issued. That
    /// counts as a repeat until the grant is due for renewal.
    fn repeated_replacement(&self, intent: &Intent, draft: &ProposalDraft) -> Option<ProposalId> {
        let (_, terms) = draft.action.grants()?;
        let id = *terms.replaces.first()?;
        let earlier = &self.ledger.proposals.get(id)?.content;
        let grant = self.ledger.grants.get(id)?;
        if terms.replaces.len() > 1 || grant.terms.replaces.is_empty() {
            return None;
        }

        let mut action = draft.action.clone();
        let mut fixed_end = terms.expires_at;
        // A renewal that adds its term to the old end computes another date each time.
        if draft.parameters.contains_key(ADDED_TERM) {
            action.grant_terms_mut()?.expires_at = grant.terms.expires_at;
            fixed_end = None;
        }

        let is_repeat = is_same_grant(&action, &earlier.action)
            && (intent.is_untitled_change || draft.title == earlier.title)
            && draft.description == earlier.description
            && draft.has_parameters_of(earlier);
        let is_due = due_grant(&self.ledger, id, fixed_end, self.now).is_some();
        (is_repeat && !is_due && still_allows(&self.signed, id, self.now)).then_some(id)
    }
}

fn claim_of(action: &mut Action) -> Option<&mut MemberKeys> {
    match action {
        Action::AddNode(new) => Some(&mut new.keys),
        Action::ReplaceKey { keys } => Some(keys),
        _ => None,
    }
}
