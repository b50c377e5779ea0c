//! Every proposal for a known use starts from that use, and replaces its approval.
//!
//! Forms, requests, reviews and imports all pass their drafts through here. The library's guards then keep two votes
//! on one use from both passing.

use serde_json::Map;

use crate::model::versions::Version;
use althing::internal::authorization::Standings;
use althing::internal::guards::{UseKey, gives_way, same_again, vote_on_same_use};
use althing::internal::renewal::ends_at;
use althing::internal::restoration::stopped_grants;
use althing::ledger::signing::ProposalDraft;
use althing::rules::action::RevocationTerms;
use althing::{Action, GrantId, GrantKind, ProposalId, ProposalStatus, State, Subject, Timestamp};

use super::identity::Choice;
use super::{Use, UseIndex};
use crate::model::facts::{SYSTEM, SystemFacts, system_name};

impl Use {
    /// The use's grants that have not ended, oldest first.
    pub fn approvals(&self, state: &State, now: Timestamp) -> Vec<GrantId> {
        let standings = Standings::of(state);
        let is_live = |id: &GrantId| {
            let standing = standings.grant(*id, now.max(state.now));
            standing.is_some_and(|standing| !standing.is_over())
        };
        self.grants.iter().copied().filter(is_live).collect()
    }

    /// The use's live grants of one kind. An agent's own approval never replaces a delegation to it, or vice versa.
    pub fn approvals_of_kind(
        &self,
        state: &State,
        kind: GrantKind,
        now: Timestamp,
    ) -> Vec<GrantId> {
        let mut found = self.approvals(state, now);
        found.retain(|id| state.grants.get(*id).is_some_and(|it| it.kind == kind));
        found
    }

    /// Whether the use has a name or an owner. Grants with neither may have nothing in common but their subject.
    pub fn is_described(&self) -> bool {
        !self.facts.name.is_empty() || !self.facts.owner.is_empty()
    }
}

impl UseIndex<'_> {
    /// Records which use a draft is for. Unless the draft already names approvals to replace, it is made to replace
    /// that use's approvals.
    pub fn start_from_use(&self, draft: &mut ProposalDraft, now: Timestamp) {
        let Some((kind, terms)) = draft.action.grants() else {
            return;
        };
        if !terms.replaces.is_empty() {
            let uses = self.uses(kind, &terms.subject);
            let found = terms.replaces.iter().find_map(|id| uses.containing(*id));
            if let Some(found) = found.filter(|found| found.is_described()) {
                Choice::Existing(found.id).sign(&mut draft.parameters);
            }
            return;
        }

        let stated = SystemFacts::of(&draft.parameters);
        if let Some(mut facts) = self.proposed_before(kind, &terms.subject, &stated) {
            facts.update(stated);
            facts.sign(&mut draft.parameters);
        }
        self.assign(draft);

        if let Some(Choice::Existing(id)) = Choice::of(&draft.parameters)
            && let Some(found) = self.use_of_grant(id)
            && let Action::AuthorizeModel(terms)
            | Action::AuthorizeAgent(terms)
            | Action::Delegation { terms, .. } = &mut draft.action
        {
            let approvals = found.approvals_of_kind(self.state, kind, now);
            terms.replaces.extend(approvals);
        }
    }

    /// The open vote on a grant's use, which keeps a form from renewing or reviewing any of the use's approvals.
    pub(crate) fn vote_in_the_way(&self, id: GrantId) -> Option<ProposalId> {
        let grant = self.state.grants.get(id)?;
        self.state
            .proposals
            .open_about(grant.terms.subject.as_str())
            .next()?;
        let uses = self.uses(grant.kind, &grant.terms.subject);
        let own = uses.containing(id).filter(|own| own.is_described())?;

        let mut parameters = Map::new();
        Choice::Existing(own.id).sign(&mut parameters);
        Some(vote_on_same_use(self.state, &same_again(id, grant), &parameters)?.id)
    }

    /// The facts that a draft's use will have if the draft passes.
    pub fn facts_after(&self, draft: &ProposalDraft) -> SystemFacts {
        let found = self.use_of(&draft.action, &draft.parameters, None);
        let mut facts = found.map(|found| found.facts).unwrap_or_default();
        facts.update(SystemFacts::of(&draft.parameters));
        facts
    }

    /// The facts from the latest earlier proposal for a use that has never been approved.
    fn proposed_before(
        &self,
        kind: GrantKind,
        subject: &Subject,
        stated: &SystemFacts,
    ) -> Option<SystemFacts> {
        let identity = self.identify(kind, subject, &stated.name, &stated.owner);
        if identity.existing.is_some() {
            return None;
        }

        let key = stated.key();
        let histories = self.histories(kind, subject);
        let unapproved = histories.all().iter().filter(|it| it.approved_as.is_none());
        let latest = unapproved
            .flat_map(|history| history.votes(self.state))
            .filter(|vote| {
                !matches!(
                    vote.status,
                    ProposalStatus::Passed | ProposalStatus::Withdrawn
                )
            })
            // A draft without a name may well be for a different use than a vote that is still open.
            .filter(|vote| vote.ended.is_some() || !stated.name.is_empty())
            .filter(|vote| key.refers_to(&UseKey::of(&vote.content.parameters)))
            .max_by_key(|vote| vote.entry)?;
        Some(SystemFacts::of(&latest.content.parameters))
    }

    /// Whether a draft would start a use that is already approved, or being voted on, under another subject.
    pub(crate) fn exists_elsewhere(&self, draft: &ProposalDraft, now: Timestamp) -> bool {
        if draft
            .action
            .grants()
            .is_none_or(|(_, terms)| !terms.replaces.is_empty())
        {
            return false;
        }
        let key = UseKey::of(&draft.parameters);
        let mut namesakes = self.state.proposals.with_parameter(SYSTEM).filter(|vote| {
            system_name(&vote.content.parameters).is_some()
                && vote.content.action.subject() != draft.action.subject()
                && key.refers_to(&UseKey::of(&vote.content.parameters))
        });
        namesakes.any(|vote| match self.use_of_grant(vote.id) {
            Some(found) => {
                key.refers_to(&found.facts.key()) && !found.approvals(self.state, now).is_empty()
            }
            None => vote.ended.is_none() && !gives_way(self.state, vote),
        })
    }

    /// Refuses a stale draft: its use has been approved since the draft was prepared, and the draft would not replace
    /// that new approval.
    ///
    /// # Errors
    /// A message for the user that asks them to prepare the draft again.
    pub fn check_up_to_date(&self, draft: &ProposalDraft, now: Timestamp) -> Result<(), String> {
        let (Some((kind, terms)), Some(choice)) =
            (draft.action.grants(), Choice::of(&draft.parameters))
        else {
            return Ok(());
        };
        let SystemFacts { name, owner, .. } = SystemFacts::of(&draft.parameters);
        let joined = self.use_of(&draft.action, &draft.parameters, None);
        let named = || self.identify(kind, &terms.subject, &name, &owner).existing;
        let Some(found) = joined.or_else(named) else {
            return Ok(());
        };

        let approvals = found.approvals_of_kind(self.state, kind, now);
        let replaces_one = approvals.iter().any(|id| terms.replaces.contains(id));
        let knows_the_use = matches!(choice, Choice::Existing(id) if id == found.id);
        let renews_expired = terms.replaces.iter().any(|old| {
            self.state.grants.stands(*old)
                && !approvals.iter().any(|new| self.has_followed(*new, *old))
        });
        if replaces_one || (knows_the_use && (approvals.is_empty() || renews_expired)) {
            return Ok(());
        }
        // After a false alarm, a use's versions are restored one by one.
        let stopped = stopped_grants(self.state, &terms.subject);
        if knows_the_use && stopped.iter().any(|id| terms.replaces.contains(id)) {
            return Ok(());
        }

        Err(format!(
            "{} has received a new approval since this was prepared; prepare it again",
            found.name()
        ))
    }

    /// Whether an approval has taken the place of an expired one. That of another version never does.
    fn has_followed(&self, new: GrantId, expired: GrantId) -> bool {
        let (Some(new), Some(old)) = (self.state.grants.get(new), self.state.grants.get(expired))
        else {
            return false;
        };
        let version = Version::of(&old.terms.scope);
        new.granted_at >= ends_at(self.state, expired)
            && Version::of(&new.terms.scope) == version
            && (!version.is_stated() || new.terms.scope.overlaps(&old.terms.scope))
    }

    /// The revocations that end one use without affecting any other.
    ///
    /// One revocation names either one grant or the whole subject. So if the subject has another use, even one that is
    /// only proposed, each approval takes a revocation of its own.
    pub fn revocations(&self, of: &Use, now: Timestamp) -> Vec<Action> {
        let approvals = of.approvals(self.state, now);
        let kinds = approvals
            .iter()
            .filter_map(|id| Some((*id, self.state.grants.get(*id)?.kind)));
        let kinds = Vec::from_iter(kinds);
        let Some((_, kind)) = kinds.first().copied() else {
            return Vec::new();
        };

        let votes = self.state.proposals.about(of.subject.as_str());
        let mut open = votes.filter(|vote| vote.ended.is_none());
        let is_shared = self.uses(kind, &of.subject).are_several()
            || open.any(|vote| {
                vote.content.action.grants().is_some() && self.use_of_vote(vote).is_none()
            });
        if !is_shared && kinds.iter().all(|(_, other)| *other == kind) {
            return vec![revocation(kind, &of.subject, None)];
        }

        let each = kinds.into_iter();
        each.map(|(id, kind)| revocation(kind, &of.subject, Some(id)))
            .collect()
    }
}

fn revocation(kind: GrantKind, subject: &Subject, grant_id: Option<GrantId>) -> Action {
    let terms = RevocationTerms {
        grant_id,
        subject: subject.clone(),
    };
    match kind {
        GrantKind::Model => Action::RevokeModel(terms),
        GrantKind::Agent => Action::RevokeAgent(terms),
        GrantKind::Delegation => Action::RevokeDelegation(terms),
    }
}
