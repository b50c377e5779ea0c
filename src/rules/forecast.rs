//! Predicts the state for some subjects if no member signs anything more.
//!
//! Running thousands of open votes to their deadlines takes too long for one answer. So a forecast runs only the votes
//! that can affect its subjects, and is accurate only for those subjects.

use std::collections::BTreeSet;

use super::action::{Action, Matter};
use super::kind::GrantKind;
use super::machine::effect::effect;
use super::refusal::Refusal;
use super::state::{ProposalState, State};
use crate::values::id::{ProposalId, Subject};
use crate::values::time::Timestamp;

#[doc(hidden)]
impl State {
    /// The state once every open vote that can affect these subjects has ended.
    #[must_use]
    pub fn forecast<'a>(&'a self, subjects: impl IntoIterator<Item = &'a Subject>) -> Self {
        let related = self.related_votes(subjects.into_iter().collect());
        self.with_open_votes(related)
            .settled(Timestamp::MAX)
            .into_owned()
    }

    /// Why the rules could not carry out an open vote if it passed at `at`. A stop is exempt, because it may count among
    /// the peers although this ledger lacks the grant that it names.
    #[must_use]
    pub fn failure_of(&self, vote: &ProposalState, at: Timestamp) -> Option<Refusal> {
        let action = &vote.content.action;
        if vote.ended.is_some() || action.is_stop() {
            return None;
        }
        effect(self, vote.id, action, at.max(self.now)).err()
    }

    /// Returns a clone in which only `votes` are ever decided.
    pub(crate) fn with_open_votes(&self, votes: impl IntoIterator<Item = ProposalId>) -> Self {
        let mut copy = self.clone();
        copy.proposals.keep_open(votes);
        copy
    }

    /// The open votes that can affect these subjects, directly or through another vote.
    pub(crate) fn related_votes<'a>(
        &'a self,
        mut subjects: BTreeSet<&'a Subject>,
    ) -> BTreeSet<ProposalId> {
        let mut related = BTreeSet::new();
        loop {
            let known = subjects.len();
            for subject in subjects.clone() {
                let delegations = self.grants.standing(GrantKind::Delegation, subject);
                let lineages = delegations.flat_map(|id| self.grants.lineage(id));
                subjects.extend(lineages.map(|grant| &grant.terms.subject));
            }

            for vote in self.proposals.open() {
                let action = &vote.content.action;
                // Members and the policy change every count, and a minority's freeze changes that of other freezes.
                let is_general = matches!(action.matter(), Matter::Order | Matter::Brake)
                    || matches!(action, Action::LiftFreeze { .. });
                let involved = self.subjects_in(action);
                if is_general || involved.iter().any(|subject| subjects.contains(subject)) {
                    related.insert(vote.id);
                    subjects.extend(involved);
                }
            }
            if subjects.len() == known {
                return related;
            }
        }
    }

    /// The subjects whose grants an action issues, ends or delegates from.
    pub(crate) fn subjects_in<'a>(&'a self, action: &'a Action) -> Vec<&'a Subject> {
        let mut subjects = Vec::from_iter(action.revokes().map(|(_, terms)| &terms.subject));
        if let Some((_, terms)) = action.grants() {
            subjects.push(&terms.subject);
            let replaced = terms.replaces.iter().filter_map(|id| self.grants.get(*id));
            subjects.extend(replaced.map(|grant| &grant.terms.subject));
        }
        if let Action::Delegation { parent, .. } = action {
            subjects.extend(
                self.grants
                    .lineage(*parent)
                    .map(|grant| &grant.terms.subject),
            );
        }
        subjects
    }
}
